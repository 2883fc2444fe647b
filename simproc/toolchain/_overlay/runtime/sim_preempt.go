package runtime

import (
	"internal/runtime/sys"
	"unsafe"
)

// One thread runs all goroutines, and switches between them only where this file decides to. It has three
// means, which simproc.Policy describes: preemptions, priorities, and the stalls of sim_stall.go.

// simPolicy holds the values of the environment variable SIM_POLICY="PRIORITY STALL TIMER MAX". They are the
// fields of simproc.Policy other than simArgs.preemptOdds.
var simPolicy struct{ priorityOdds, stallOdds, timerOdds, stallMax uint64 }

// simPreempts is set if the process has a policy, or once the scheduler has requested pauses or watched
// places. Until then, all points are skipped.
var simPreempts bool

// simHasWoken is set from the moment at which a goroutine continues after a wait until its next point.
var simHasWoken bool

// simGoroutine holds the state of one goroutine. It is reset for each new one.
type simGoroutine struct {
	// random is the state of simDrawOwn, or 0 before the first draw.
	random uint64
	// priority orders the runnable goroutines, highest first. It is 0 until the goroutine gets one.
	priority uint64
	// isPreempted is set while only the simulation keeps the goroutine from running.
	isPreempted bool
	// start is the function that simStart must call.
	start *funcval
	// spins counts the points since the goroutine last waited or allocated.
	spins uint64
	// test names the Go test that runs in the goroutine, or has started it.
	test string
	// isTest is set in the first case.
	isTest bool
	// logged is the last line that the goroutine has logged through package testing.
	logged string
}

// simInherit initializes the state of a new goroutine, and returns the function with which it starts.
func simInherit(child, parent *g, start *funcval) *funcval {
	child.sim = simGoroutine{test: parent.sim.test}
	if parent.sim.random != 0 {
		child.sim.random = simSplitMix(&parent.sim.random)
	}
	if !simStandalone || simPolicy.stallOdds == 0 || parent.bubble == nil {
		return start
	}
	child.sim.start = start
	wrapper := simStart
	return *(**funcval)(unsafe.Pointer(&wrapper))
}

// simStart lets a new goroutine be late before its first statement.
func simStart() {
	state := &getg().sim
	start := *(*func())(unsafe.Pointer(&state.start))
	state.start = nil
	simResumes()
	start()
}

// simResumes is called after an operation that may have waited. The goroutine of a test can then be late even
// if it only sets a variable, and reaches no other point.
func simResumes() {
	if simStandalone && simHasWoken {
		simPreempt(simAtWake)
	}
}

// simMayPause reports whether the caller may sleep. A timer, for example, may not: it sends to its
// channel on the system stack.
func simMayPause() bool {
	gp := getg()
	inProgram := gp.bubble != nil && gp != simDriver && !gp.simIsGuest && gp == gp.m.curg
	// No time passes while a goroutine waits for a semaphore of the runtime, so its holder would never wake.
	holdsSemaphore := gcsema == 0 || metricsSema == 0 || goroutineProfile.sema == 0
	isPinned := simHeld > 0 || gp.m.locks != 0 || gp.m.preemptoff != "" || holdsSemaphore
	return inProgram && !isPinned && !gp.sim.isPreempted
}

// simPreempt is called at each point where the calling goroutine may lose its processor.
//
//go:yeswritebarrierrec
func simPreempt(point int) {
	if !simPreempts || !simMayPause() {
		return
	}
	hasWoken := simHasWoken
	simHasWoken = false
	if simStandalone {
		simSpendAt(point, hasWoken)
	}
	simPauseIfChosen(point)

	// Both need a walk of the stack, which costs more than all else.
	isPlace := !simStandalone && point <= simAtChannel
	mayStall := simMayStall(point, hasWoken)
	if isPlace || mayStall {
		site := simHashCallers(sys.GetCallerPC(), sys.GetCallerSP(), simSiteFrames)
		if isPlace {
			simReach(point, site, simSiteFrames)
		}
		if mayStall && simStall(point, site, hasWoken) {
			return
		}
	}

	if simRunsAhead() {
		return
	}
	simPointsLeft--
	if simPointsLeft < 0 && simArgs.preemptOdds != 0 {
		simEndSlice(point)
	} else if simPolicy.priorityOdds != 0 && point != simAtAllocation {
		simYieldToPriority(point)
	}
}

var (
	// simPointsLeft is the number of points until the next preemption.
	simPointsLeft int64
	// simSlices counts the preemptions.
	simSlices uint64
)

// Frequent preemptions find the races of short programs, but cost too much in long ones. After each
// simSlicesPerOdds of them, their odds therefore grow by one, up to simLastingOdds.
const (
	simSlicesPerOdds = 64
	simLastingOdds   = 60
)

// simEndSlice preempts the calling goroutine until all others have blocked.
func simEndSlice(point int) {
	simSlices++
	odds := max(simArgs.preemptOdds, min(simSlices/simSlicesPerOdds, simLastingOdds))
	if simIsLoaded() {
		odds = max(odds, simLoadOdds)
	}
	simPointsLeft = int64(simDraw() % (2 * odds))
	switch {
	case simStandalone:
		simSuspend(1)
	case point == simAtAllocation:
		// The computations of a server take no time, so these delays stand in for them.
		simDelay(point, 1000<<(simDraw()%12)) // 1 µs to 2 ms
	default:
		simDelay(point, 1000) // seldom costs another turn
	}
}

// simSuspend keeps the calling goroutine from running for some nanoseconds.
func simSuspend(length int64) {
	state := &getg().sim
	state.isPreempted = true
	simSleep(length)
	state.isPreempted = false
}

// With priorities, the runnable goroutine with the highest one runs. If a goroutine gets a new one at each
// synchronization, that is partial order sampling (Yuan, Yang and Gu, CAV 2018) without its analysis of
// conflicts. If it seldom does, that resembles PCT (Burckhardt and others, ASPLOS 2010). Either way, one
// goroutine can fall any number of steps behind, which independent choices of the next one make unlikely.

// After each simPrioritiesPerOdds new priorities, their odds grow by one. That bounds their cost in long runs.
const simPrioritiesPerOdds = 1 << 14

// simPriorities counts the priorities that have been assigned.
var simPriorities uint64

// simReprioritize gives a goroutine its first priority, or sometimes a new one, and reports whether it did.
func simReprioritize(gp *g) bool {
	odds := simPolicy.priorityOdds + simPriorities/simPrioritiesPerOdds
	if gp.sim.priority != 0 && !simOneIn(simDraw(), odds) {
		return false
	}
	simPriorities++
	gp.sim.priority = simDraw() | 1
	return true
}

// simOneIn reports true for one in odds of all random numbers. odds must be below 1<<32.
func simOneIn(random, odds uint64) bool { return (random>>32)*odds < 1<<32 }

// simYieldToPriority lets another goroutine run if the caller no longer has the highest priority.
func simYieldToPriority(point int) {
	gp := getg()
	if !simReprioritize(gp) && point != simAtWake {
		return
	}
	if first := simFirstRunnable(gp.m.p.ptr()); first != nil && first.ptr().sim.priority > gp.sim.priority {
		gp.sim.isPreempted = true
		goyield()
		gp.sim.isPreempted = false
	}
}

// simFirstRunnable returns the element of a run queue whose goroutine has the highest priority, or nil if none
// has one. It ignores the runtime's own goroutines, which join the queue at times that are not deterministic.
func simFirstRunnable(pp *p) (first *guintptr) {
	highest := uint64(0)
	for i := pp.runqhead; i != pp.runqtail; i++ {
		element := &pp.runq[i%uint32(len(pp.runq))]
		if gp := element.ptr(); gp.bubble != nil && gp.sim.priority > highest {
			first, highest = element, gp.sim.priority
		}
	}
	return first
}

// simPromote moves that goroutine to the head of its queue, unless one of the runtime's is there.
func simPromote(pp *p) {
	head := &pp.runq[pp.runqhead%uint32(len(pp.runq))]
	if first := simFirstRunnable(pp); first != nil && head.ptr().bubble != nil {
		*head, *first = *first, *head
	}
}

// simMustQueue reports whether a goroutine that has become runnable must join the queue, although Go would
// run it next. Without priorities, that happens at random, and only for odd seeds.
func simMustQueue(gp *g) bool {
	if !simOn || gp.bubble == nil {
		return false
	}
	if simPolicy.priorityOdds != 0 {
		simReprioritize(gp)
		return true
	}
	return simArgs.seed&1 == 1 && simDraw()&1 == 0
}

// simProcessors is the number of processors that the program is told of, so that it starts several workers.
const simProcessors = 4

// simMaxProcs is the value of GOMAXPROCS that the program sees.
var simMaxProcs = simProcessors

// simSetMaxProcs implements GOMAXPROCS.
func simSetMaxProcs(n int) (previous int) {
	previous = simMaxProcs
	if n > 0 {
		simMaxProcs = n
	}
	return previous
}
