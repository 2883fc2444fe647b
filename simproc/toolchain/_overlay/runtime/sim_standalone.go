package runtime

import (
	"internal/runtime/sys"
	"unsafe"
)

// A standalone process judges its own timing, as a Go test does. It must therefore see the timing of
// an idle machine, and not the instant computations and long pauses that a server gets. See
// simproc.Standalone.

// simStandalone is set during the initialization of package syscall, and then never changes.
var simStandalone bool

// simSetStandalone sets simStandalone.
func simSetStandalone() { simStandalone = true }

// The simulated time that operations take, in nanoseconds. They include some of the computation
// between two operations, which the runtime cannot see.
const (
	simAllocationCost = 100
	simSyncCost       = 30
	simClockCost      = 40
	simYieldCost      = 200
)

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

// simReadClock is called whenever the program reads the clock, so that no two readings are equal.
func simReadClock() {
	if !simStandalone {
		return
	}
	simSpend(simClockCost)
	if simMayPause() {
		simPreempt(simAtAllocation)
	}
}

// simYieldsStandalone implements Gosched for a standalone process, and reports whether it did.
//
//go:yeswritebarrierrec
func simYieldsStandalone() bool {
	if !simStandalone || !simMayPause() {
		return false
	}
	simSpend(simYieldCost)
	timeSleep(1)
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

const (
	// simStallMax bounds the time for which a preempted goroutine loses its processor.
	simStallMax = 1_000_000
	// The periods in which any goroutine is stalled take one in simStallShare parts of the time, and at most
	// simStallBurst more. No computation is therefore delayed by much more than that burst.
	simStallShare = 4
	simStallBurst = 3_000_000
	// simStallColdMs is the time for which a site must not have been preempted before it can stall.
	// Otherwise the busiest code would use up all stalls.
	simStallColdMs = 10
	// A synchronization is preempted simSyncPreference times as often as an allocation. Only there does the
	// order of the goroutines matter to a program without data races.
	simSyncPreference = 4
)

var (
	// simStalledUntil is the latest end of any stall.
	simStalledUntil int64
	// simStallsPaidAt is the time from which on the earlier stalls no longer limit the next ones.
	simStallsPaidAt int64
)

// simHasWoken is set from the moment at which a goroutine is scheduled until its next call of simPreempt.
var simHasWoken bool

const (
	// One in simLaggardOdds goroutines is often late when it is woken, as if its processor were busy. Independent
	// delays would seldom let the others get several steps ahead of it.
	simLaggardOdds = 6
	// Goroutines stall only if simArgs.pause is at most simStallOddsMax.
	simStallOddsMax = 1000
)

// simIsLaggard reports whether the calling goroutine is such a one.
func simIsLaggard() bool {
	hash := (getg().goid + simArgs.seed) * 0x9e3779b97f4a7c15
	hash = (hash ^ hash>>32) * 0xbf58476d1ce4e5b9
	return (hash>>32)%simLaggardOdds == 0
}

// simPreempt occasionally lets the other goroutines of a standalone process run first, as they would on
// other processors. simMayPause must be true.
func simPreempt(point int) {
	odds := simArgs.pause
	if simIsLoaded() {
		odds = max(odds, simLoadOdds)
	}
	if point != simAtAllocation {
		odds /= simSyncPreference
	}
	switch {
	case simHasWoken && simIsLaggard():
		simStall(point)
	case simRandn(uint32(odds)) == 0:
		// The site has one more frame, because this function has the usual callers of simHashCallers.
		idleMs := simVisit(simHashCallers(sys.GetCallerPC(), sys.GetCallerSP(), simSiteFrames+1))
		isCold := idleMs >= simStallColdMs || idleMs == simUptimeMs()
		if !isCold || !simStall(point) {
			timeSleep(1)
		}
	}
	simHasWoken = false
}

// simStall delays the calling goroutine unless the stalls have had their share, and reports whether it did.
func simStall(point int) bool {
	stall := int64(simStallMax) >> (simDraw() % 3)
	stall -= int64(simDraw() % uint64(stall))
	now := simNow()
	extension := max(0, now+stall-max(simStalledUntil, now))
	paidAt := max(simStallsPaidAt, now) + simStallShare*extension
	if simArgs.pause > simStallOddsMax || paidAt > now+simStallShare*simStallBurst {
		return false
	}
	simStallsPaidAt = paidAt
	simStalledUntil = max(simStalledUntil, now+stall)
	simHasWoken = false // the first sleep of a goroutine allocates its timer
	simDelay(point, stall)
	return true
}

// simHides reports whether a goroutine belongs to the simulation, so that a test which looks for
// leaked goroutines must not see it.
func simHides(gp *g) bool {
	return simStandalone && (gp == simDriver || gp == simBubble.main || gp == simBubble.root)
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
)

// simNoticeTextMax bounds the text of a notice, in bytes.
const simNoticeTextMax = 1 << 16

// simNotice reports an event of a standalone process, with the stack of the calling goroutine. See
// simproc.Node.deliverNotice for the format.
func simNotice(kind int, subject, text string) {
	if !simStandalone {
		return
	}
	pc, sp, gp := sys.GetCallerPC(), sys.GetCallerSP(), getg()
	systemstack(func() {
		text = text[:min(len(text), simNoticeTextMax)]
		header := (*[4]int64)(unsafe.Pointer(&simResponse.text))
		*header = [4]int64{int64(kind), simNow(), int64(len(subject)), int64(len(text))}
		g0 := getg()
		g0.writebuf = simResponse.text[:unsafe.Sizeof(*header)]
		print(subject, text)
		traceback(pc, sp, 0, gp)
		size := len(g0.writebuf)
		g0.writebuf = nil
		simRespond(simTimerNotice, size)
	})
	if kind == simNoticeTestFailed || kind == simNoticeExit {
		simFailedHere()
	}
}

// simFailedHere is where a debugger stops a test that fails or exits.
//
//go:noinline
func simFailedHere() {}

// simTestHasStarted is set once simTestStarts has seen a test.
var simTestHasStarted bool

// simTestStarts reports a test or a subtest. The first one gets the stalls that package testing has used up.
func simTestStarts(name string) {
	if name == "" {
		return
	}
	simNotice(simNoticeTestStarted, name, "")
	if !simTestHasStarted {
		simTestHasStarted = true
		simStallsPaidAt = 0
	}
}

// simTestSkips reports that a test or a subtest skips itself.
func simTestSkips(name string) { simNotice(simNoticeTestSkipped, name, getg().simLogged) }

// simTestLogs records a line that the calling goroutine logs through package testing.
func simTestLogs(line string) { getg().simLogged = line }

// simTestHasFailed is set once simTestFails has made its notice.
var simTestHasFailed bool

// simTestFails reports the first failure of a test. A testing.T without a name is a mock.
func simTestFails(name string) {
	if name != "" && !simTestHasFailed {
		simTestHasFailed = true
		simNotice(simNoticeTestFailed, name, getg().simLogged)
	}
}

// simLacks reports that the program has asked for a feature that the simulated machine lacks.
func simLacks(feature string) { simNotice(simNoticeLacks, feature, "") }

// simRefuse is simFatal for a feature whose use can return an error. A test continues, so that it removes
// its files.
func simRefuse(feature string) {
	if !simStandalone {
		simFatal(feature)
	}
	simNotice(simNoticeUnsupported, feature, "")
}

// simRefuseSharedFile ends a process that is about to change a file outside of its own directory.
func simRefuseSharedFile(path string) {
	simNotice(simNoticeSharedFile, path, "")
	exit(1)
}
