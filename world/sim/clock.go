package sim

import (
	"fmt"
	"math/rand/v2"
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
	n.clock.stoppedAt = n.clock.stoppedAt.Add(delta)
	w.tracer.add(TraceEvent{Time: w.now, Kind: KindClock, Node: id, Ref: uint64(delta)})
	return nil
}

// StopClock stops the clock of a paused node until the pause ends, as the suspension of its machine does.
// A timer that is due by then fires at once. StopClock does nothing if the node is not paused.
func (w *World) StopClock(id world.NodeID) {
	w.mustNotStep("StopClock")
	if n := w.node(id); n.paused && !n.clock.isStopped {
		n.clock.isStopped = true
		n.clock.stoppedAt = n.clock.read(w.now)
		w.tracer.add(TraceEvent{Time: w.now, Kind: KindClock, Node: id})
	}
}

// endPause marks a node as running, and lets a stopped clock continue from its last reading.
func (n *node) endPause(now world.Time) {
	n.paused = false
	if n.clock.isStopped {
		n.clock.isStopped = false
		n.clock.offset += n.clock.stoppedAt.Sub(n.clock.read(now))
	}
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

// clockOffsetMax bounds how far a node's clock is ahead of the world's. It is several hours, so
// that code that compares the clocks of two machines never works by accident.
const clockOffsetMax = 4 * time.Hour

// nodeClock is a machine's local clock. It survives crashes.
type nodeClock struct {
	// offset is how far the clock is ahead of the world's, apart from the gain from its drift.
	offset time.Duration
	// driftPPM is the clock's drift relative to the world's clock, in parts per million.
	driftPPM int64
	// isStopped is set from StopClock until the end of the pause. stoppedAt is the reading meanwhile.
	isStopped bool
	stoppedAt world.Time
}

// newNodeClock returns a random clock that runs up to drift faster than the world's. Most clocks
// are at one of the extremes, since a slow clock among fast ones is most likely to break code that
// trusts clocks.
func newNodeClock(seed uint64, id world.NodeID, drift float64) nodeClock {
	rng := rand.New(newSource(seed, "clock", uint64(id)))
	c := nodeClock{offset: time.Duration(rng.Int64N(int64(clockOffsetMax) + 1))}
	if maxPPM := int64(drift * million); maxPPM > 0 {
		// Of eight clocks, three have no drift, four have the maximum, and one is in between.
		switch rng.IntN(8) {
		case 0, 1, 2:
		case 3, 4, 5, 6:
			c.driftPPM = maxPPM
		default:
			c.driftPPM = rng.Int64N(maxPPM + 1)
		}
	}
	return c
}

// million is the denominator of nodeClock.driftPPM.
const million = 1_000_000

// read returns the clock's reading at world time t. Only read and worldDuration convert between the
// two clocks. The gain is computed in two parts to avoid overflow.
func (c nodeClock) read(t world.Time) world.Time {
	gain := int64(t)/million*c.driftPPM + int64(t)%million*c.driftPPM/million
	return t.Add(c.offset) + world.Time(gain)
}

// worldDuration returns the world time that it takes the clock to advance by d. It rounds up, so no
// timer fires more than a nanosecond early on its node's clock.
func (c nodeClock) worldDuration(d time.Duration) time.Duration {
	if c.driftPPM == 0 || d <= 0 {
		return d
	}
	rate := int64(million) + c.driftPPM
	whole := int64(d) / rate
	rest := int64(d) % rate
	return time.Duration(whole*million + (rest*million+rate-1)/rate)
}
