package real

import (
	"sync"
	"time"

	"ordeal/world"
)

const (
	// holdTimeMax bounds the time for which a link holds a message; see world.Slack.
	holdTimeMax = 4 * time.Millisecond
	// smallBatchBytes is the size up to which a link holds messages, and up to which a sender writes to
	// the socket itself.
	smallBatchBytes = 32 << 10
)

// pacing decides when a link writes its messages.
type pacing struct {
	// mu guards the following fields.
	mu sync.Mutex
	// awaitsResponse is set from the write of a message with world.UntilResponse until the peer's next
	// message, or until the hold timer fires.
	awaitsResponse bool
	// holdsRequest is set if another such message waits for that.
	holdsRequest bool
	// hasTimer is set while the hold timer runs.
	hasTimer bool
}

// admit decides about a new message: whether to write it now, and otherwise whether to start the timer.
func (p *pacing) admit(slack world.Slack) (writeNow, startTimer bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	isRequest := slack == world.UntilResponse
	if slack == world.NoSlack || (isRequest && !p.awaitsResponse) {
		p.awaitsResponse = p.awaitsResponse || isRequest
		p.holdsRequest = false
		return true, false
	}
	p.holdsRequest = p.holdsRequest || isRequest
	startTimer, p.hasTimer = !p.hasTimer, true
	return false, startTimer
}

// release ends the wait for a response, and reports whether a request is now due.
func (p *pacing) release(isTimeout bool) (isDue bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.hasTimer = p.hasTimer && !isTimeout
	p.awaitsResponse, p.holdsRequest = p.holdsRequest, false
	return p.awaitsResponse
}

// send queues a message, and reports whether it fit. It never blocks.
func (l *link) send(f frame, slack world.Slack) bool {
	bytes, fits := l.q.add(outgoing{frame: f})
	if bytes > smallBatchBytes {
		wake(l.q.notify)
		return fits
	}
	writeNow, startTimer := l.pacing.admit(slack)
	if writeNow {
		l.flush()
	} else if startTimer {
		time.AfterFunc(holdTimeMax, func() {
			l.pacing.release(true /* isTimeout */)
			l.flush()
		})
	}
	return fits
}

// onPeerMessage is called when a message of the link's destination has arrived.
func (l *link) onPeerMessage() {
	if l.pacing.release(false /* isTimeout */) {
		l.flush()
	}
}

// flush writes the queued frames if that needs no waiting, and otherwise leaves them to run. Waking a
// goroutine would cost about as much as the write.
func (l *link) flush() {
	if !l.writing.TryLock() {
		wake(l.q.notify)
		return
	}
	defer l.writing.Unlock()
	c := l.currentConn()
	if c == nil || c.socket.HasBacklog() {
		wake(l.q.notify)
		return
	}
	c.socket.MustNotWait.Store(true)
	l.writeQueued(c, nil)
	c.socket.MustNotWait.Store(false)
	if c.socket.HasBacklog() {
		wake(l.q.notify)
	}
}
