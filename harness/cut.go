package harness

import (
	"time"

	"ordeal/world"
)

// A shorter run is in general not a prefix of a longer one, because a run looks ahead. Clients speed
// up before a fault that is due, faults wait for a condition only until the end of the fault phase,
// and the limits of checks allow for the longest delay of the plan. Simulated processes even depend
// on the length of the plan's text, which shifts their garbage collections.
//
// A cut avoids all of that. The run keeps its whole configuration, and only this file acts on
// Config.CutAt. Up to that time, the run therefore has exactly the events of the uncut one.

// Times holds the moments of a run, on its own clock, to which shrinking relates its steps. A moment
// that the run has not reached is 0.
type Times struct {
	// FaultsStart is the start of the fault phase, from which the times of the plan count.
	FaultsStart world.Time `json:"faults_start_ns,omitempty"`
	// FaultsEnd is the end of the fault phase, after which the system is healed.
	FaultsEnd world.Time `json:"faults_end_ns,omitempty"`
	// Failure is when the main failure became observable. It is also 0 if that is unknown.
	Failure world.Time `json:"failure_ns,omitempty"`
	// Branches holds the time at which each branch of the plan has begun.
	Branches []world.Time `json:"branches_ns,omitempty"`
	// Origin is the start of the run's clock on that of a world of simulated processes, and otherwise 0.
	Origin time.Duration `json:"origin_ns,omitempty"`
}

// cutReached is the value of the panic with which runUntilCut ends Play.
type cutReached struct{}

// runUntilCut is RunWhile, but does not return once the clock has reached the cut. It then unwinds the
// stack to Prepared.recoverPanic, so that no check mistakes the cut for a timeout. It also begins the
// branches that come due.
func (e *environment) runUntilCut(cond func() bool, limit world.Time) bool {
	for {
		// An earlier limit would set another timer, which simulated processes can observe.
		done := e.RunWhile(func() bool { return !e.isCut() && !e.brancher.isDue() && cond() }, limit)
		if e.isCut() {
			panic(cutReached{})
		}
		if !e.brancher.isDue() {
			return done
		}
		e.brancher.begin()
	}
}

// isCut reports whether the clock has reached Config.CutAt.
func (e *environment) isCut() bool { return e.cutAt > 0 && e.Now() >= e.cutAt }
