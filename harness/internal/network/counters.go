package network

import (
	"sync"
	"sync/atomic"

	"ordeal/world"
)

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
}

// snapshot reads the counters one by one, so a concurrent packet may be counted in only some.
func (c *counters) snapshot() world.LinkEffects {
	return world.LinkEffects{
		Cut:         c.cut.Load(),
		Lost:        c.lost.Load(),
		Duplicated:  c.duplicated.Load(),
		Reordered:   c.reordered.Load(),
		Delayed:     c.delayed.Load(),
		Late:        c.late.Load(),
		Interrupted: c.interrupted.Load(),
	}
}
