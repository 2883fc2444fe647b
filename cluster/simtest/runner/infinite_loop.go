package runner

import (
	"fmt"
	"runtime/debug"
	"time"

	"ordeal/world/sim"
)

// stepSeconds is the wall-clock limit for one step of a simulated node. Most steps take
// microseconds.
const stepSeconds = 30

// stuckStepMessage begins the message of the panic for a step that exceeds that limit.
const stuckStepMessage = "infinite loop in a node"

// watchSteps crashes this process if a node's step does not finish, because nothing in the
// simulation can interrupt an infinite loop. The run then fails, and the stack traces show the
// loop. It returns once a debugger may prolong a step.
func watchSteps() {
	var detector loopDetector
	for !debugged.Load() {
		stuck := detector.observe(sim.Turns())
		if stuck {
			debug.SetTraceback("all")
			panic(fmt.Sprintf("%s: its step has not finished for %d s", stuckStepMessage, stepSeconds))
		}
		time.Sleep(time.Second)
	}
}

// loopDetector detects a stuck step from the step counter, which is sampled once per second.
type loopDetector struct {
	// last is the previous sample.
	last uint64
	// repeats counts the consecutive samples that found the same step running.
	repeats int
}

// observe records a sample and reports whether the same step has been running for too long.
func (d *loopDetector) observe(turns uint64) bool {
	// The counter is odd while a step is running.
	if turns%2 == 0 || turns != d.last {
		d.last = turns
		d.repeats = 0
		return false
	}
	d.repeats++
	return d.repeats >= stepSeconds
}
