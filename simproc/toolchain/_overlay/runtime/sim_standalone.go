package runtime

import (
	"internal/runtime/sys"
	"internal/stringslite"
	"unsafe"
)

// A standalone process judges its own timing, as a Go test does. Unlike those of a server, its computations
// must therefore take time. See simproc.Standalone.

// simStandalone is set during the initialization of package syscall, and then never changes.
var simStandalone bool

// simSetStandalone sets simStandalone.
func simSetStandalone() { simStandalone = true }

// The simulated time that operations take, in nanoseconds. They include some of the computation
// between two operations, which the runtime cannot see.
const (
	simAllocationCost = 100
	simSyncCost       = 30
	simAtomicCost     = 5
	simClockCost      = 40
	simYieldCost      = 200
)

// A goroutine that has passed simSpinsMax points without a wait or an allocation is probably polling. Each
// further point takes simSpinCost, so that an endless loop reaches the test's timeout within seconds.
const (
	simSpinsMax = 1 << 27
	simSpinCost = 500
)

// simIsSpinning reports whether the calling goroutine is such a one.
func simIsSpinning() bool { return getg().sim.spins > simSpinsMax }

// simSpendAt spends the time of the operation at a point.
func simSpendAt(point int, hasWoken bool) {
	state := &getg().sim
	state.spins++
	if hasWoken || point == simAtAllocation {
		state.spins = 0
	}
	switch {
	case simIsSpinning():
		simSpend(simSpinCost)
	case point == simAtAllocation:
		simSpend(simAllocationCost)
	case point == simAtAtomic:
		simSpend(simAtomicCost)
	default:
		simSpend(simSyncCost)
	}
}

// simSpend advances the clock of a standalone process while the caller keeps running. Timers that
// become due fire once all goroutines have blocked or yielded.
//
//go:nosplit
func simSpend(ns int64) {
	if !simStandalone || getg().bubble == nil || getg() == simDriver {
		return
	}
	if simIsLoaded() {
		ns *= simLoadSlowdown
	}
	now := simBubble.now + ns
	simBubble.now = now
	simRestedAt = min(max(simRestedAt, now)+simLoadShare*ns, now+2*simLoadShare*simLoadBurst)
}

// Many tests retry or send requests without a pause until some time has passed. Their cost depends on the
// speed of the simulated machine, which therefore slows down under a lasting load, as a shared one does.
const (
	// The load lasts once the process has computed for simLoadBurst more than one in simLoadShare parts
	// of the time.
	simLoadBurst = 100_000_000
	simLoadShare = 8
	// Operations then take simLoadSlowdown times as long, and at most one in simLoadOdds is preempted.
	simLoadSlowdown = 4
	simLoadOdds     = 500
)

// simRestedAt is the time from which on the earlier computations no longer count as load.
var simRestedAt int64

// simIsLoaded reports whether the process is under a lasting load.
//
//go:nosplit
func simIsLoaded() bool { return simRestedAt-simBubble.now > simLoadShare*simLoadBurst }

// simReadClock is called whenever the program reads the clock, so that no two readings are equal. For the order
// of events, a reading is an atomic load.
func simReadClock() {
	if simStandalone {
		simSpend(simClockCost)
		simPreempt(simAtAtomic)
	}
}

// simYieldsStandalone implements Gosched for a standalone process, and reports whether it did.
//
//go:yeswritebarrierrec
func simYieldsStandalone() bool {
	if !simStandalone || !simMayPause() {
		return false
	}
	// A yield costs as much processor time as this many points.
	const points = 64
	getg().sim.spins += points
	if simIsSpinning() {
		simSpend(points * simSpinCost)
	}
	simSpend(simYieldCost)
	simSuspend(1)
	return true
}

const (
	// A processor that has been idle for simDeepSleep takes up to simWakeMax to wake up.
	simDeepSleep = 20_000
	simWakeMax   = 100_000
)

// simWakeTime returns the time at which an idle process continues, given that of its next timer.
func simWakeTime(timer int64) int64 {
	switch {
	case !simStandalone || timer == 0:
		return timer
	case timer-simBubble.now < simDeepSleep:
		return max(timer, simBubble.now)
	}
	return timer + int64(simDraw()%simWakeMax)
}

// simHides reports whether a goroutine belongs to the simulation, so that a test which looks for
// leaked goroutines must not see it.
func simHides(gp *g) bool {
	return simStandalone && (gp == simDriver || gp == simBubble.main || gp == simBubble.root)
}

// simStatusOf returns the status that a dump shows for a goroutine, given that in a bubble. Tests parse it.
func simStatusOf(gp *g, status string) string {
	if gp.sim.isPreempted && gp != getg().m.curg {
		return "runnable"
	}
	return stringslite.TrimSuffix(status, " (durable)")
}

// simIgnoresRaces reports whether the simulated kernel may be running. It needs no locks, so the race
// detector must not see its memory.
//
//go:nosplit
func simIgnoresRaces() bool { return simOn && (simHeld > 0 || getg() == simDriver) }

// simTimerNotice marks the report of a notice, which precedes the report that ends the turn.
const simTimerNotice = 6

// The kinds of notices, in the order of the values of simproc.NoticeKind.
const (
	simNoticeTestFailed = iota + 1
	simNoticeExit
	simNoticeLacks
	simNoticeSharedFile
	simNoticeUnsupported
	simNoticeTestStarted
	simNoticeTestSkipped
	simNoticeStalled
	simNoticeHung
	simNoticeLookedUp
	simNoticeLockedThread
)

// simNoticeTextMax bounds the text of a notice, in bytes.
const simNoticeTextMax = 1 << 16

// simNotice reports an event of a standalone process, or an unsupported feature in any process, with
// the stack of the calling goroutine. See simproc.Node.deliverNotice for the format.
func simNotice(kind int, subject, text string) {
	if !simStandalone && kind != simNoticeUnsupported {
		return
	}
	pc, sp, gp := sys.GetCallerPC(), sys.GetCallerSP(), getg()
	systemstack(func() {
		text = text[:min(len(text), simNoticeTextMax)]
		header := (*[4]int64)(unsafe.Pointer(&simResponse.text))
		*header = [4]int64{int64(kind), simNow(), int64(len(subject)), int64(len(text))}
		size := int(unsafe.Sizeof(*header))
		size += copy(simResponse.text[size:], subject)
		size += copy(simResponse.text[size:], text)
		if kind != simNoticeTestStarted && kind != simNoticeHung && kind != simNoticeLookedUp {
			g0 := getg()
			g0.writebuf = simResponse.text[:size]
			traceback(pc, sp, 0, gp)
			if kind == simNoticeStalled {
				simPrintStart(gp)
			}
			size = len(g0.writebuf)
			g0.writebuf = nil
		}
		simRespond(simTimerNotice, size)
	})
	if kind == simNoticeTestFailed || kind == simNoticeExit {
		simFailedHere()
	}
}

// simPrintStart prints the function of a goroutine as a frame, since it may not have been called yet.
func simPrintStart(gp *g) {
	f := findfunc(gp.startpc)
	file, line := funcline(f, gp.startpc)
	print(funcname(f), "()\n\t", file, ":", line, "\n")
}

// simFailedHere is where a debugger stops a test that fails or exits.
//
//go:noinline
func simFailedHere() {}

// simTestHasStarted is set once simTestStarts has seen a test.
var simTestHasStarted bool

// simTestStarts reports a test or a subtest that starts, or that continues in parallel with others.
func simTestStarts(name string) {
	if name != "" && simStandalone {
		state := &getg().sim
		state.test, state.isTest = name, true
		simSuspend(1) // allocates the goroutine's timer, before the test can count its allocations
		simTestHasStarted = true
		simNotice(simNoticeTestStarted, name, "")
	}
}

// simTestSkips reports that a test or a subtest skips itself.
func simTestSkips(name string) { simNotice(simNoticeTestSkipped, name, getg().sim.logged) }

// simTestLogs records a line that the calling goroutine logs through package testing.
func simTestLogs(line string) { getg().sim.logged = line }

// simFailedTest is the subject of the latest notice of simTestFails.
var simFailedTest string

// simTestFails reports the failure of a test, unless that test or one of its subtests was the last to fail. A
// testing.T without a name is a mock.
func simTestFails(name string) {
	rest, isPrefix := stringslite.CutPrefix(simFailedTest, name)
	if name != "" && !(isPrefix && (rest == "" || rest[0] == '/')) {
		simFailedTest = name
		simNotice(simNoticeTestFailed, name, getg().sim.logged)
	}
}

// simHasLockedThread is set once simLocksThread has made its notice.
var simHasLockedThread bool

// simLocksThread replaces LockOSThread.
func simLocksThread() {
	if !simHasLockedThread {
		simHasLockedThread = true
		simNotice(simNoticeLockedThread, "runtime.LockOSThread", "")
	}
}

// simTestHangs reports the test that the watchdog has interrupted. It runs in the signal handler, after which the
// process exits.
//
//go:yeswritebarrierrec
func simTestHangs() {
	if gp := getg().m.curg; gp != nil {
		simNotice(simNoticeHung, gp.sim.test, "")
	}
}

// simLacks reports that the program has asked for a feature that the simulated machine lacks. symptom is a
// part of the error that the program gets.
func simLacks(feature, symptom string) { simNotice(simNoticeLacks, feature, symptom) }

// simLacksFile is simLacks for a file. It ignores the standard library's own attempts, which have fallbacks.
func simLacksFile(path string) {
	const frames = 6 // up to the caller of os.ReadFile
	if simIsNearProgram(frames) {
		simLacks(path, path+": ")
	}
}

// simRefuse is simFatal for a feature whose use can return an error. A test continues, so that it removes
// its files.
func simRefuse(feature string) {
	if !simStandalone {
		simFatal(feature)
	}
	simNotice(simNoticeUnsupported, feature, getg().sim.test)
}

// simRefuseSharedFile ends a process that is about to change a file outside of its own directory.
func simRefuseSharedFile(path string) {
	simNotice(simNoticeSharedFile, path, "")
	exit(1)
}
