// Package pacing decides when a link sends its messages. A link holds those that tolerate it for a few
// milliseconds, so that several share a packet and their receiver's turn; see world.Slack. The links of
// world/real and of world/sim both follow these decisions.
package pacing

import (
	"sync" //tidy:sync the actors, readers and timers of a real node share its links
	"time"

	"ordeal/world"
)

const (
	// HoldMax is the duration of a link's timer, which bounds the time for which it holds a message.
	HoldMax = 4 * time.Millisecond
	// BytesMax is the total size up to which a link holds messages.
	BytesMax = 32 << 10
)

// Link is the state of one link. The zero value is that of a new link. It is safe for concurrent use.
type Link struct {
	// mu guards the following fields.
	mu sync.Mutex
	// awaitsResponse is set from the sending of a message with world.UntilResponse until the peer's next
	// message, or until the timer fires.
	awaitsResponse bool
	// holdsRequest is set if another such message waits for that.
	holdsRequest bool
	// hasTimer is set while the timer runs.
	hasTimer bool
}

// Admit decides about a new message: whether to send it now, after all held ones, and otherwise whether to
// start the timer. bytes is the size of the held messages, including the new one.
func (l *Link) Admit(slack world.Slack, bytes int) (sendNow, startTimer bool) {
	if bytes > BytesMax {
		return true, false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	isRequest := slack == world.UntilResponse
	if slack == world.NoSlack || (isRequest && !l.awaitsResponse) {
		l.awaitsResponse = l.awaitsResponse || isRequest
		l.holdsRequest = false
		return true, false
	}
	l.holdsRequest = l.holdsRequest || isRequest
	startTimer, l.hasTimer = !l.hasTimer, true
	return false, startTimer
}

// Release ends the wait for a response, when a message of the link's destination has arrived or the timer
// has fired. It reports whether the held messages are now due.
func (l *Link) Release(isTimeout bool) (isDue bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.hasTimer = l.hasTimer && !isTimeout
	l.awaitsResponse, l.holdsRequest = l.holdsRequest, false
	return l.awaitsResponse || isTimeout
}
