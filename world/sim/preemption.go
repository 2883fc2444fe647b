package sim

import (
	"time"

	"ordeal/internal/xrand"
	"ordeal/world"
)

// Preemption describes machines that are short of processor time, so that a reading of the clock may
// be outdated when it is used. An actor is preempted between the reading for its turn and the turn's
// effects, as with Stall. A proc is preempted in ReadClock. The zero value preempts nothing.
type Preemption struct {
	// Odds is the average number of readings for each preemption.
	Odds int
	// ActorMax and ProcMax bound the duration of one preemption.
	ActorMax, ProcMax time.Duration
	// Ended reports whether the preemptions are over.
	Ended func() bool
	// Began, unless it is nil, is called at the start of each preemption.
	Began func()
}

// preemptionMin is the shortest preemption. About one preemption in n lasts at least n times
// preemptionMin.
const preemptionMin = 50 * time.Microsecond

// SetPreemption changes the preemption of all nodes and procs from now on.
func (w *World) SetPreemption(p Preemption) {
	w.mustNotStep("SetPreemption")
	w.preemption = p
}

// ReadClock is like Now, but the running proc, if there is one, may be preempted before or after the
// reading. It is the clock of blocking code under test. Checks and histories use Now, which is exact.
func (w *World) ReadClock() world.Time {
	p := w.current
	if p == nil || w.executing != 0 {
		return w.now
	}
	before := w.now
	d := w.samplePreemption(p.node, w.preemption.ProcMax)
	if d == 0 {
		return before
	}
	p.Sleep(d)
	return xrand.Pick(p.node.preemptionRand, before, w.now)
}

// samplePreemption returns the time, up to limit, that a node loses at one reading of its clock.
func (w *World) samplePreemption(n *node, limit time.Duration) time.Duration {
	if w.preemption.Odds == 0 || w.preemption.Ended() {
		return 0
	}
	if n.preemptionRand == nil {
		n.preemptionRand = w.newStream("preemption", uint64(n.id))
	}
	if !xrand.OneIn(n.preemptionRand, w.preemption.Odds) {
		return 0
	}
	if w.preemption.Began != nil {
		w.preemption.Began()
	}
	steps := max(int64(limit/preemptionMin), 1)
	return limit / time.Duration(1+n.preemptionRand.Int64N(steps))
}
