package real

import (
	"slices"
	"sync"
	"sync/atomic"

	"ordeal/world"
)

const (
	// inboxRequestBytesMax is the size of the queued payloads from which a mailbox rejects requests,
	// which are slow to decode. It rejects messages from receivingBytesMax on.
	inboxRequestBytesMax = 4 << 20
	// shortPayloadBytes is the size up to which a payload, such as a heartbeat, is exempt from both.
	shortPayloadBytes = 1 << 10
)

// mailbox queues an actor's events in arrival order. Messages and requests are bounded, but the
// completions of barriers and tasks are not. Blocking the disk on the inbox of an actor that waits
// for the disk would deadlock, and the actor itself bounds its open barriers and tasks.
type mailbox struct {
	// boundedMax is the maximum number of messages, and that of requests. They count separately, so
	// that clients cannot displace the messages of other nodes.
	boundedMax int
	// notify holds one token while the mailbox may have events that are due.
	notify chan struct{}
	// isMuted keeps requests from waking the actor.
	isMuted atomic.Bool
	// batches counts the values of Batch that have begun. They have the same effect.
	batches atomic.Int32

	// mu guards the following fields.
	mu     sync.Mutex
	events []world.Event
	// messages and requests count the events of these kinds.
	messages, requests int
	// bytes is the size of the payloads.
	bytes  int
	closed bool
}

func newMailbox(boundedMax int) *mailbox {
	return &mailbox{boundedMax: boundedMax, notify: make(chan struct{}, 1)}
}

// put appends an event, and wakes the actor. It returns false if the mailbox is full or closed.
func (m *mailbox) put(e world.Event) bool {
	accepted := m.add(e)
	if accepted && (e.Kind != world.EventRequest || (!m.isMuted.Load() && m.batches.Load() == 0)) {
		wake(m.notify)
	}
	return accepted
}

// add is like put, but does not wake the actor.
func (m *mailbox) add(e world.Event) bool {
	m.mu.Lock()
	count := m.countOf(e)
	full := count != nil && *count >= m.boundedMax
	overBytes := m.bytes >= receivingBytesMax || (m.bytes >= inboxRequestBytesMax && e.Kind == world.EventRequest)
	if m.closed || full || (overBytes && len(e.Payload) > shortPayloadBytes) {
		m.mu.Unlock()
		return false
	}
	if count != nil {
		*count++
	}
	m.bytes += len(e.Payload)
	m.events = append(m.events, e)
	m.mu.Unlock()
	return true
}

// countOf returns the counter of e's kind, or nil if that kind is not bounded.
func (m *mailbox) countOf(e world.Event) *int {
	switch e.Kind {
	case world.EventMessage:
		return &m.messages
	case world.EventRequest:
		return &m.requests
	}
	return nil
}

// muteRequests sets whether new requests leave the actor asleep. Unmuting wakes it for those that wait.
func (m *mailbox) muteRequests(isMuted bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if wasMuted := m.isMuted.Swap(isMuted); wasMuted && !isMuted && len(m.events) > 0 {
		wake(m.notify)
	}
}

// hasDueRequests reports whether a request is waiting, and not muted.
func (m *mailbox) hasDueRequests() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.requests > 0 && !m.isMuted.Load()
}

// hasOnlyRequests reports whether no other kind of event is waiting.
func (m *mailbox) hasOnlyRequests() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.events) == m.requests
}

// take moves up to n events to the end of buf. If more are waiting it leaves a token in notify.
func (m *mailbox) take(buf []world.Event, n int) []world.Event {
	m.mu.Lock()
	defer m.mu.Unlock()
	taken := m.events[:min(n, len(m.events))]
	for _, e := range taken {
		m.bytes -= len(e.Payload)
		if count := m.countOf(e); count != nil {
			*count--
		}
	}
	buf = append(buf, taken...)
	m.events = slices.Delete(m.events, 0, len(taken))
	if len(m.events) > 0 {
		wake(m.notify)
	}
	return buf
}

// close drops all queued events and rejects future ones.
func (m *mailbox) close() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.closed = true
	m.events = nil
	m.messages, m.requests = 0, 0
}
