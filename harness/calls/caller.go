package calls

import (
	"math/rand/v2"
	"time"

	"ordeal/world"
)

const (
	// The pause before a turn is Caller.PauseMax divided by a power of two up to 1<<pauseShiftMax. Calls
	// thus come in bursts, between which the system may become idle.
	pauseShiftMax = 9
	// A turn may begin late by Caller.PauseMax divided by latenessDivisor.
	latenessDivisor = 4
	// pauseMask changes a step's seed, to separate the random pauses from the numbers of Turn.Rand.
	pauseMask = 1 << 63
)

// Caller is one of the concurrent sequences of calls of a step that runs during the workload.
type Caller struct {
	// Index is the caller's position among the step's callers, counting from 0. It takes the turn
	// Index+1, and every Count-th turn from there on.
	Index int
	// Count is the number of the step's callers. It must exceed Index.
	Count int
	// Node is the node that receives all of the caller's calls, or 0 if they go to any.
	Node world.NodeID
	// PauseMax is the longest time from one of the caller's turns to the next. The mean is a fifth of
	// it. It must be at least a microsecond.
	PauseMax time.Duration
	// Sleep blocks the caller. It may return early once Stopped is true.
	Sleep func(time.Duration)
	// Stopped reports whether the caller must end.
	Stopped func() bool
	// Generate returns the caller's calls.
	Generate Generator
}

// Run takes the turns of a caller, each at its time, until the caller is stopped or the step has no
// further turn for it. Any outcome of a call is acceptable, apart from a violation.
//
// The times do not depend on how long the calls take, so that a step with fewer calls makes the others
// at the same moments of the faults. The caller misses the turns that pass while it waits for a slow
// call, unless the step lists them in only(...).
func (r *Runner) Run(c Caller) {
	due := r.now()
	only := r.step.Only
	for number := c.Index + 1; !c.Stopped(); number += c.Count {
		if only != nil && (len(only) == 0 || number > only[len(only)-1]) {
			return
		}
		due = due.Add(r.pauseBefore(number, c.PauseMax))
		wait := due.Sub(r.now())
		isMissed := only == nil && -wait > c.PauseMax/latenessDivisor
		if isMissed || !r.step.Performs(number) {
			continue
		}
		if !c.sleep(wait) {
			return
		}
		if !r.isHeld(c.Node) {
			_ = r.Take(r.Turn(number), c.Generate)
		}
	}
}

// pauseBefore returns the time from a caller's previous turn to the one with a number.
func (r *Runner) pauseBefore(number int, longest time.Duration) time.Duration {
	return longest >> (rand.NewPCG(r.step.Seed^pauseMask, uint64(number)).Uint64() % (pauseShiftMax + 1))
}

// sleep blocks for d, which may be negative, and reports whether the caller may continue. It notices a
// stop within PauseMax.
func (c Caller) sleep(d time.Duration) bool {
	for ; d > 0 && !c.Stopped(); d -= c.PauseMax {
		c.Sleep(min(d, c.PauseMax))
	}
	return !c.Stopped()
}

// Hold makes the callers of a node skip their turns, for a fault that needs the node idle. It ends any
// earlier hold, and 0 only does that.
func (r *Runner) Hold(node world.NodeID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.held = node
}

// isHeld reports whether the callers of a node skip their turns.
func (r *Runner) isHeld(node world.NodeID) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return node != 0 && node == r.held
}
