package harness

import (
	"errors"

	"ordeal/world"
)

// A shorter run is in general not a prefix of a longer one, because a run looks ahead. Clients
// speed up before a fault that is due, faults wait for a condition only until the end of the fault
// phase, and the limits of checks allow for the longest delay of the plan. Simulated processes even
// depend on the length of the plan's text, which shifts their garbage collections.
//
// A cut avoids all of that. The run keeps its whole configuration, and only this file ends it at
// Config.CutAt. Up to that time, the run therefore has exactly the events of the uncut one.

// errCut is the value of the panic with which stopIfCut ends Play.
var errCut = errors.New("the run has reached its cut")

// stopIfCut does not return once the clock has reached the cut. It then unwinds the stack to
// Prepared.recoverPanic, so that no check mistakes the cut for a timeout.
func (e *environment) stopIfCut() {
	if e.isCut() {
		panic(errCut)
	}
}

// armCut makes a simulated world of actors call stopIfCut between its events until disarm is
// called. That includes the times at which a system runs the world by itself, as it may while it
// starts.
func (e *environment) armCut() (disarm func()) {
	if e.sim == nil {
		return func() {}
	}
	e.sim.BetweenEvents(e.stopIfCut)
	return func() { e.sim.BetweenEvents(nil) }
}

// runUntilCut is like RunWhile, but does not return once the clock has reached the cut.
func (e *environment) runUntilCut(cond func() bool, limit world.Time) bool {
	if e.sim != nil {
		return e.RunWhile(cond, limit) // see armCut
	}
	// An earlier limit would set another timer, which simulated processes can observe.
	done := e.RunWhile(func() bool { return !e.isCut() && cond() }, limit)
	e.stopIfCut()
	return done
}

// isCut reports whether the clock has reached Config.CutAt, or the run has used up its aftermath.
func (e *environment) isCut() bool {
	if e.eventsMax > 0 && (e.sim.Events() > e.eventsMax || e.sim.BytesSent() > e.bytesMax) {
		return true
	}
	return e.cutAt > 0 && e.Now() >= e.cutAt
}

// A run continues after a violation, to show its effect on clients. A broken system may then
// exchange ever more messages, until the process runs out of memory and the violation is lost. A
// simulated world of actors is therefore cut after this many further events or bytes. Few whole
// runs have as many.
const (
	aftermathEventsMax = 1_000_000
	aftermathBytesMax  = 256 << 20
)

// beginAftermath bounds the work that follows a violation.
func (e *environment) beginAftermath() {
	if e.sim != nil {
		e.eventsMax = e.sim.Events() + aftermathEventsMax
		e.bytesMax = e.sim.BytesSent() + aftermathBytesMax
	}
}
