package network

import (
	"sync/atomic"

	"ordeal/world"
)

// counters records the effects of faults.
type counters struct{ cut, lost, again, overtaken, slowed, late atomic.Uint64 }

func (c *counters) done() world.LinkEffects {
	return world.LinkEffects{Cut: c.cut.Load(), Lost: c.lost.Load(), Duplicated: c.again.Load(),
		Reordered: c.overtaken.Load(), Delayed: c.slowed.Load(), Late: c.late.Load()}
}
