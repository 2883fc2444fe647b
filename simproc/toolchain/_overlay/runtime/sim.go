// Package runtime is patched to give a simulated process deterministic time and randomness. The
// whole program, including package initialization, runs in one testing/synctest bubble whose timers
// and random numbers are derived from the seed. Every edit follows one rule: no allocation or
// random draw may depend on real time, because map order depends on addresses.
//
// The trace of a seed also depends on the machine code of the patched packages, since sites are
// hashes of return addresses. A change that alters the code may therefore alter traces, even if it
// preserves all allocations and draws.
package runtime

import (
	"internal/runtime/sys"
	"internal/stringslite"
	"unsafe"
)

// simOn is set at startup and never changes.
var simOn bool

// simArgs holds the values of the environment variable SIM="SEED TIME PREEMPT NOTES OBSERVES".
var simArgs struct {
	seed uint64
	// time is the start time in Unix nanoseconds.
	time uint64
	// preemptOdds is simproc.Policy.PreemptOdds.
	preemptOdds uint64
	// notes, if not 0, logs each random draw and allocation to file descriptor 5.
	notes uint64
	// observes is a sum of simObservesDelays, which reports each delay to the scheduler, and
	// simObservesStart. It has one digit, so that the environment has the same size with any value.
	observes uint64
}

var (
	simRandState uint64 // state of simDraw
	simDriver    *g     // the driver goroutine, which is never delayed
	simHeld      int    // positive while delays are disabled
	// simChans is the ID of the latest channel. IDs replace addresses as the sort key of select.
	simChans uintptr
	// simCheapState is the state of simCheaprand.
	simCheapState uint64
	// simAddresses is a hash of the addresses of all allocations so far.
	simAddresses uint64
)

// simStarted returns simOn to the other patched packages.
func simStarted() bool { return simOn }

// simReadEnvironment parses SIM and SIM_POLICY. It runs before the runtime has initialized its environment.
func simReadEnvironment() {
	simOn = simReadNumbers("SIM=", &simArgs.seed, &simArgs.time, &simArgs.preemptOdds, &simArgs.notes, &simArgs.observes)
	if simOn {
		p := &simPolicy
		simReadNumbers("SIM_POLICY=", &p.priorityOdds, &p.stallOdds, &p.timerOdds, &p.stallMax)
	}
	simPreempts = simArgs.preemptOdds != 0
}

// simReadNumbers parses the environment variable with a prefix, and reports whether it exists.
func simReadNumbers(prefix string, numbers ...*uint64) bool {
	// The environment follows the arguments and their terminating nil.
	for i := argc + 1; argv_index(argv, i) != nil; i++ {
		p := argv_index(argv, i)
		s := unsafe.String(p, findnull(p))
		if !stringslite.HasPrefix(s, prefix) {
			continue
		}
		field := 0
		for _, c := range []byte(s[len(prefix):]) {
			if c == ' ' {
				field++
			} else {
				*numbers[field] = *numbers[field]*10 + uint64(c-'0')
			}
		}
		return true
	}
	return false
}

// simDraw returns the next random number of the process.
//
//go:nosplit
func simDraw() uint64 {
	if simArgs.notes != 0 {
		simNote(0)
	}
	return simSplitMix(&simRandState)
}

// simDrawOwn returns the next random number of the calling goroutine. The program's own choices, such as its
// election timeouts, then seldom change if a stall of another goroutine is removed.
//
//go:nosplit
func simDrawOwn() uint64 {
	shared := simDraw() // the trace hash counts all draws
	gp := getg()
	if gp != gp.m.curg {
		return shared
	}
	if gp.sim.random == 0 {
		gp.sim.random = shared
	}
	return simSplitMix(&gp.sim.random)
}

// simSplitMix advances the state of a splitmix64 generator, and returns its next number.
//
//go:nosplit
func simSplitMix(state *uint64) uint64 {
	*state += 0x9e3779b97f4a7c15
	z := *state
	z = (z ^ (z >> 30)) * 0xbf58476d1ce4e5b9
	z = (z ^ (z >> 27)) * 0x94d049bb133111eb
	return z ^ (z >> 31)
}

// simRandn replaces cheaprandn where the program can observe the result.
func simRandn(n uint32) uint32 {
	if simOn && getg().bubble != nil {
		return uint32(uint64(uint32(simDrawOwn())) * uint64(n) >> 32)
	}
	return cheaprandn(n)
}

// simCheaprand replaces the generator of a thread, with which the runtime samples profiles, balances
// trees and updates caches. Each of those may allocate or grow a stack. The result is constant on
// the system stack, where inspections run, and in the runtime's own goroutines.
//
//go:nosplit
func simCheaprand() uint64 {
	if getg().bubble == nil {
		return 1
	}
	return simSplitMix(&simCheapState)
}

// simCacheSlot chooses the entry that a thread evicts from its cache of symbols. A hit and a miss
// have the same effect on the program. Misses must not advance simCheaprand, because an inspection
// changes the content of the cache. The type of the thread's state depends on the version of Go.
//
//go:nosplit
func simCacheSlot(slots uint32) uint32 {
	thread := getg().m
	thread.cheaprand++
	return (uint32(thread.cheaprand) * 0x9e3779b1 >> 16) % slots
}

// simAllocated records the allocation of an object.
func simAllocated(address uintptr) {
	simAddresses = (simAddresses + uint64(address)) * 0x9e3779b97f4a7c15
	if simArgs.notes != 0 {
		simNote(address)
	}
}

// simFingerprint returns a random draw in its lower half, and simAddresses in its upper half.
func simFingerprint() uint64 { return simDraw()>>32 | simAddresses>>32<<32 }

// simIdle reports whether time may advance while a goroutine waits for w. The holder of a lock may
// be sleeping.
func simIdle(w waitReason) bool {
	return simOn && (w == waitReasonSyncMutexLock ||
		w == waitReasonSyncRWMutexLock ||
		w == waitReasonSyncRWMutexRLock ||
		w == waitReasonSyncWaitGroupWait ||
		w == waitReasonIOWait)
}

// simChan returns the next channel ID. Select locks channels in sortkey order.
func simChan() uintptr {
	simChans++
	return simChans
}

// simBubble is the bubble in which the program runs.
var simBubble *synctestBubble

// simNow returns the simulated time, also in runtime goroutines.
//
//go:nosplit
func simNow() int64 {
	if simBubble == nil {
		return int64(simArgs.time)
	}
	return simBubble.now
}

// simAhead is the offset of the wall clock from simNow, which never jumps.
var simAhead int64

// simSetAhead sets the offset of the wall clock, in nanoseconds.
func simSetAhead(ns int64) { simAhead = ns }

// simSetSeed restarts all random sequences, so that the run continues differently from here on.
func simSetSeed(state uint64) {
	simRandState, simStallRandom = state, ^state
	simCheapState = simSplitMix(&state)
	forEachGRace(func(gp *g) { gp.sim.random = 0 })
}

// simWallNow returns the simulated wall time in Unix nanoseconds.
//
//go:nosplit
func simWallNow() int64 { return simNow() + simAhead }

// simTime returns the current time for package time. It is called from assembly too.
//
//go:nosplit
func simTime() (sec int64, nsec int32, mono int64) {
	wall := simWallNow()
	return wall / 1e9, int32(wall % 1e9), simNow()
}

// simNext returns the time of the next timer.
func simNext() int64 {
	simFlushNotes()
	if !simSpinners.empty() {
		return simNow() + 1
	}
	return simBubble.timers.wakeTime()
}

// simWait ends a turn. It lets the spinning goroutines try again, and waits until all goroutines
// are blocked.
func simWait() {
	simYields = 0
	for !simSpinners.empty() {
		goready(simSpinners.pop(), 0)
	}
	synctestWait()
}

// Time passes only while all goroutines are blocked. After simYieldsMax calls of Gosched in one
// turn, further callers therefore block until the end of the turn.
const simYieldsMax = 1000

var (
	// simYields counts the calls of Gosched in this turn.
	simYields int
	// simSpinners holds the goroutines that are blocked until simWait.
	simSpinners gList
)

// simSpins counts a call of Gosched. If gp must block, simSpins prepares it for park_m and returns
// true.
func simSpins(gp *g) bool {
	if gp.bubble == nil || gp == simDriver {
		return false
	}
	simYields++
	if simYields <= simYieldsMax {
		return false
	}
	gp.waitreason = waitReasonSleep
	simSpinners.push(gp)
	return true
}

// simSleep sleeps in simulated time. It returns immediately in runtime goroutines, which are
// outside the bubble.
func simSleep(ns int64) {
	if ns > 0 && getg().bubble != nil {
		timeSleep(ns)
	}
}

// simJump advances the clock to now and fires all timers that are due.
func simJump(now int64) {
	b := simBubble
	if now <= b.now {
		return
	}
	b.now = now
	gp := getg()
	systemstack(func() {
		curg := gp.m.curg
		gp.m.curg = nil
		b.timers.check(now, b)
		gp.m.curg = curg
	})
}

// simExitUnsupported is the exit code of simFatal.
const simExitUnsupported = 97

// simFatal exits because the program used an unsupported feature. The scheduler learns that from
// the notice, since the program may have redirected its standard error.
func simFatal(feature string) {
	simNotice(simNoticeUnsupported, feature, getg().sim.test)
	print("simproc: ", feature, " is not simulated. It was called from:\n")
	pc := sys.GetCallerPC()
	sp := sys.GetCallerSP()
	gp := getg()
	systemstack(func() { traceback(pc, sp, 0, gp) })
	exit(simExitUnsupported)
}

// simEnding is called before the process exits.
var simEnding func()

// simAtEnd sets the function that runs, at most once, before an exit or a fatal panic.
func simAtEnd(f func()) { simEnding = f }

// simEnd calls simEnding, unless the overlay has crashed or the runtime cannot run Go code.
//
//go:yeswritebarrierrec
func simEnd() {
	gp := getg()
	if f := simEnding; f != nil && !simCrashed && gp == gp.m.curg && gp.m.mallocing == 0 {
		simEnding = nil
		simNotice(simNoticeExit, gp.sim.test, "")
		f()
	}
}

// simDrives registers the calling goroutine as the driver.
func simDrives() { simDriver = getg() }

// simHold disables or re-enables delays while the caller holds state that the driver needs. Calls
// nest, and each simHold(true) needs a simHold(false).
func simHold(held bool) {
	if held {
		simHeld++
	} else {
		simHeld--
	}
}

// simHashCallers returns a hash of the return addresses of some frames, of which the innermost is at
// pc and sp.
//
//go:nosplit
func simHashCallers(pc, sp uintptr, frames int) uint64 {
	frame := simFrame{pc: pc, sp: sp, top: getg().stack.hi}
	hash := uint64(0)
	for i := 1; frame.pc != 0; i++ {
		hash = (hash + uint64(frame.pc)) * 0x9e3779b97f4a7c15
		if i == frames {
			break
		}
		frame = frame.caller()
	}
	return hash
}

// simUptimeMs returns the milliseconds since the start of the process.
func simUptimeMs() uint32 { return uint32((simNow() - int64(simArgs.time)) / 1e6) }

// simEnter moves the main goroutine into a new bubble before any package is initialized.
func simEnter() {
	MemProfileRate = 0
	startingStackSize = 8 << 10 // avoids stack growth in most server goroutines
	// Collect synchronously, because the timing and allocations of background work depend on real
	// time.
	debug.gcstoptheworld = 2
	// Stack shrinking is nondeterministic and changes which memory is free.
	debug.gcshrinkstackoff = 1
	simMainGoroutine = getg()
	go synctestRun(simRoot)
	gopark(nil, nil, waitReasonZero, traceBlockForever, 1)
}

// simMainGoroutine passes the main goroutine from simEnter to simRoot, which resumes it.
var simMainGoroutine *g

// simRoot keeps the bubble alive. It is linked under a name outside package runtime, because
// runtime goroutines cannot belong to a bubble.
//
//go:linkname simRoot sim.root
func simRoot() {
	simSetSeed(simArgs.seed)
	simBubble = getg().bubble
	simBubble.now = int64(simArgs.time)
	lock(&simBubble.mu)
	simBubble.total++
	simBubble.running++
	unlock(&simBubble.mu)
	if simArgs.observes&simObservesStart != 0 {
		simInspect(simInspectHold)
	}
	simMainGoroutine.bubble = simBubble
	goready(simMainGoroutine, 0)
	gopark(nil, nil, waitReasonSelectNoCases, traceBlockForever, 1)
}

// A note records the time, goroutine and callers of an allocation at x, or of a random draw if x is
// zero. The first differing note of two runs identifies the cause of a divergence.
const (
	simNoteWords   = 12
	simNoteCallers = 3 // index of the first caller
	simNotesFD     = 5
)

var (
	simNotes     [simNoteWords << 12]uintptr
	simNoteCount int // in words
)

// simNote appends a note to the buffer. It must not allocate, because it is called from the
// allocator.
//
//go:nosplit
func simNote(x uintptr) {
	if simNoteCount+simNoteWords > len(simNotes) {
		simFlushNotes()
	}
	note := simNotes[simNoteCount : simNoteCount+simNoteWords]
	simNoteCount += simNoteWords
	gp := getg()
	note[0] = uintptr(simNow())
	note[1] = uintptr(gp.goid)
	note[2] = x
	frame := simFrame{pc: sys.GetCallerPC(), sp: sys.GetCallerSP(), top: gp.stack.hi}
	for i := simNoteCallers; i < simNoteWords; i++ {
		note[i] = frame.pc
		if frame.pc != 0 {
			frame = frame.caller()
		}
	}
}

// simFlushNotes writes the buffered notes to simNotesFD.
//
//go:nosplit
func simFlushNotes() {
	if simNoteCount > 0 {
		write1(simNotesFD, unsafe.Pointer(&simNotes[0]), int32(simNoteCount*8))
		simNoteCount = 0
	}
}
