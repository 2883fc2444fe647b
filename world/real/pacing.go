package real

import (
	"time"

	"ordeal/world"
	"ordeal/world/pacing"
)

// send queues a message, and reports whether it fit. It never blocks.
func (l *link) send(f frame, slack world.Slack) bool {
	bytes, fits := l.q.add(outgoing{frame: f})
	switch sendNow, startTimer := l.pacing.Admit(slack, bytes); {
	case bytes > pacing.BytesMax:
		wake(l.q.notify) // a long write would delay the sender
	case sendNow:
		l.flush()
	case startTimer:
		time.AfterFunc(pacing.HoldMax, func() { l.release(true /* isTimeout */) })
	}
	return fits
}

// release is called when a message of the link's destination has arrived, or the timer has fired.
func (l *link) release(isTimeout bool) {
	if l.pacing.Release(isTimeout) {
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
