package network

import "sync/atomic"

// counters are the evidence of faults.
type counters struct{ cut, lost, again, overtaken, slowed, late atomic.Uint64 }

func (c *counters) done() PacketCounts {
	return PacketCounts{Cut: c.cut.Load(), Lost: c.lost.Load(), Again: c.again.Load(), Overtaken: c.overtaken.Load(),
		Slowed: c.slowed.Load(), Late: c.late.Load()}
}
