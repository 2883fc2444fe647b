package network

import (
	"cmp"
	"sync"
	"sync/atomic"

	"ordeal/world"
)

// path is a directed link.
type path struct{ from, to int }

func (p path) reverse() path { return path{from: p.to, to: p.from} }

// affectsPackets reports whether the link has a packet-level fault.
func affectsPackets(l world.Link) bool {
	return l.Cut || l.Loss > 0 || l.Duplicate > 0 || l.Reorder > 0 || l.Delay > 0 || l.Slowness > 0 ||
		l.Interruption.Segment > 0
}

// links holds the state of all faulty links. To wait for a change, receive from the channel that
// get returns.
type links struct {
	mu sync.RWMutex
	// faulty lacks the links that have never been set, which are healthy.
	faulty map[path]world.Link
	// interruptions holds the progress of the links that have one.
	interruptions map[path]*interruption
	// changed is closed and replaced at each change.
	changed chan struct{}
}

func newLinks() *links {
	return &links{faulty: map[path]world.Link{}, interruptions: map[path]*interruption{}, changed: make(chan struct{})}
}

// get returns the link, and a channel that is closed when any link changes.
func (s *links) get(p path) (world.Link, <-chan struct{}) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.faulty[p], s.changed
}

// set replaces the state of a link, and wakes all waiters.
func (s *links) set(p path, l world.Link) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if l.Interruption != s.faulty[p].Interruption {
		delete(s.interruptions, p)
	}
	s.faulty[p] = l
	s.wake()
}

// wake notifies all waiters. s.mu must be held.
func (s *links) wake() {
	close(s.changed)
	s.changed = make(chan struct{})
}

// hasLatency reports whether the link has added latency in either direction.
func (s *links) hasLatency(p path) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.faulty[p].Latency > 0 || s.faulty[p.reverse()].Latency > 0
}

// interruption is the progress of a world.Interruption.
type interruption struct {
	world.InterruptionProgress
	// connection identifies the connection that has carried the chosen segment, or is 0.
	connection uint64
}

// countSegment counts a segment of data on a connection, whose ID must not be 0. It reports whether the link's
// interruption has chosen this segment.
func (s *links) countSegment(p path, connection uint64, size int) (chosen bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.interruptions[p] == nil {
		s.interruptions[p] = new(interruption)
	}
	progress := s.interruptions[p]
	if !progress.Count(s.faulty[p].Interruption, connection, size) {
		return false
	}
	progress.connection = connection
	return true
}

// isInterrupted reports whether the link's interruption has chosen a segment of a connection.
func (s *links) isInterrupted(p path, connection uint64) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	progress := s.interruptions[p]
	return progress != nil && connection != 0 && progress.connection == connection
}

// linkCounters holds the counters of each link. The zero value is ready for concurrent use.
type linkCounters struct{ byPath sync.Map }

// of returns the counters of a link.
func (l *linkCounters) of(p path) *counters {
	c, ok := l.byPath.Load(p)
	if !ok {
		c, _ = l.byPath.LoadOrStore(p, new(counters))
	}
	return c.(*counters)
}

// counters records the effects of faults. Each field is that of the same name in world.LinkEffects.
// It counts packets in the switch, and chunks in pipes.
type counters struct {
	cut         atomic.Uint64
	lost        atomic.Uint64
	duplicated  atomic.Uint64
	reordered   atomic.Uint64
	delayed     atomic.Uint64
	late        atomic.Uint64
	interrupted atomic.Uint64
	// lastInterrupted is nil at first.
	lastInterrupted atomic.Pointer[world.Ports]
}

// countInterruption records that an interruption has chosen a connection.
func (c *counters) countInterruption(ports world.Ports) {
	c.lastInterrupted.Store(&ports)
	c.interrupted.Add(1)
}

// snapshot reads the counters one by one, so a concurrent packet may be counted in only some.
func (c *counters) snapshot() world.LinkEffects {
	return world.LinkEffects{
		Cut:             c.cut.Load(),
		Lost:            c.lost.Load(),
		Duplicated:      c.duplicated.Load(),
		Reordered:       c.reordered.Load(),
		Delayed:         c.delayed.Load(),
		Late:            c.late.Load(),
		Interrupted:     c.interrupted.Load(),
		LastInterrupted: *cmp.Or(c.lastInterrupted.Load(), new(world.Ports)),
	}
}
