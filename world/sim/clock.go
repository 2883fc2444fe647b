package sim

import (
	"fmt"
	"time"

	"ordeal/world"
)

// JumpClock moves a node's clock forward, as NTP does after a machine was suspended. It fails if
// the node does not exist or the duration is negative.
func (w *World) JumpClock(id world.NodeID, delta time.Duration) error {
	w.mustNotStep("JumpClock")
	n := w.node(id)
	switch {
	case !n.added:
		return fmt.Errorf("jump clock of node %d: no such node", id)
	case delta < 0:
		return fmt.Errorf("jump clock of node %d by %v: clocks cannot go back", id, delta)
	}
	n.clock.offset += delta
	w.tracer.add(TraceEvent{Time: w.now, Kind: KindClock, Node: id, Ref: uint64(delta)})
	return nil
}

// ClockAhead returns how far a node's clock is ahead of the world's.
func (w *World) ClockAhead(id world.NodeID) time.Duration {
	return w.node(id).clock.read(w.now).Sub(w.now)
}

// SpeedClock makes a node's clock run faster than the world's clock from now on. The drift is the
// given percentage (0 to 100) of Config.ClockDrift. Timers that are already set still fire at the
// same world time.
func (w *World) SpeedClock(id world.NodeID, percent uint64) error {
	w.mustNotStep("SpeedClock")
	n := w.node(id)
	switch {
	case !n.added:
		return fmt.Errorf("speed up clock of node %d: no such node", id)
	case percent > 100:
		return fmt.Errorf("speed up clock of node %d: invalid drift of %d percent, want 0 to 100", id, percent)
	}
	drift := w.cfg.ClockDrift * percentToFraction(percent)
	reading := n.clock.read(w.now)
	n.clock.driftPPM = int64(drift * million)
	n.clock.offset += reading.Sub(n.clock.read(w.now)) // the current reading stays the same
	w.tracer.add(TraceEvent{Time: w.now, Kind: KindClock, Node: id, Hash: uint64(n.clock.driftPPM)})
	return nil
}
