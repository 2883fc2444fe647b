package runtime

import (
	"internal/runtime/sys"
	"internal/stringslite"
)

// Most flaky tests assume that some work ends before a timer of theirs, or that their own sleep ends on time.
// Among thousands of points, a stall would seldom hit that work while that timer is pending. A standalone
// process therefore also chooses some timers, and makes its machine busy just while they are pending.

const (
	// simTimerFrames replaces simSiteFrames for timers, which pass through more wrappers.
	simTimerFrames = 8
	// A timer is chosen simForeignTimerFactor times less often if no code of a test has led to it, and
	// simLongTimerFactor times less often if it outlasts a burst of stalls.
	simForeignTimerFactor = 8
	simLongTimerFactor    = 2
	// For one in simLateOwnerOdds chosen timers, the late goroutine is the one that has set the timer.
	simLateOwnerOdds = 4
	// In a busy period, a goroutine stalls simWakePreference times as often after a wait as at a rare site.
	simWakePreference = 4
)

// simBusy describes the busy period of the latest chosen timer.
var simBusy struct {
	from, deadline int64
	// owner is the ID of the goroutine that has set the timer. Either it stalls, or the others do.
	owner       uint64
	isOwnerLate bool
	// One in odds of their waits is followed by a stall.
	odds uint64
}

// simSetsTimer is called whenever a timer is set. It sometimes begins a busy period.
//
//go:yeswritebarrierrec
func simSetsTimer(deadline int64) {
	if simPolicy.timerOdds == 0 || !simTestHasStarted || !simMayPause() {
		return
	}
	gp := getg()
	site := &simSites[simHashCallers(sys.GetCallerPC(), sys.GetCallerSP(), simTimerFrames)>>(64-simSiteBits)]
	if site.visits == 0 {
		site.isInTest = simIsInTest()
	}
	_, familiarity := site.visit()

	now, burst := simNow(), simStallBurst*int64(simPolicy.stallMax)
	odds := simPolicy.timerOdds * familiarity
	if !site.isInTest {
		odds *= simForeignTimerFactor
	}
	if deadline-now > burst {
		odds *= simLongTimerFactor
	}
	if !simStallOneIn(odds) {
		return
	}
	simBusy.from, simBusy.deadline, simBusy.owner = now, deadline, gp.goid
	simBusy.isOwnerLate = simStallOneIn(simLateOwnerOdds)
	simBusy.odds = 1 << (simSplitMix(&simStallRandom) % 3)
	if simStallOneIn(2) { // the work may wait for timers of its own, and then matters only at the end
		simBusy.from = deadline - burst
	}
}

// simAheadOdds is the number of a test's points of which simRunsAhead lets only one count.
const simAheadOdds = 64

// simRunsAhead reports whether the caller must not be preempted. A test starts some work and then sets its
// timer. If it were often preempted in between, that work would be done before any busy period.
func simRunsAhead() bool {
	return simPolicy.timerOdds != 0 && getg().sim.isTest && !simOneIn(simDraw(), simAheadOdds)
}

// simIsInTest reports whether a file of Go tests is on the stack.
//
//go:nosplit
func simIsInTest() (isInTest bool) {
	frame := simFrame{pc: sys.GetCallerPC(), sp: sys.GetCallerSP(), top: getg().stack.hi}
	systemstack(func() {
		for depth := 0; depth < simSiteDepth && frame.pc != 0 && !isInTest; depth++ {
			if f := findfunc(frame.pc); f.valid() {
				file, _ := funcline1(f, f.entry(), false)
				isInTest = stringslite.HasSuffix(file, "_test.go")
			}
			frame = frame.caller()
		}
	})
	return isInTest
}

// simChooseBusyStall returns the longest stall that the busy period needs of a goroutine now, or 0.
func simChooseBusyStall(gp *g, familiarity uint64, hasWoken bool) int64 {
	now, limit := simNow(), int64(simPolicy.stallMax)
	odds := simBusy.odds
	if !hasWoken {
		odds *= simWakePreference * familiarity
	}
	switch isOwner := gp.goid == simBusy.owner; {
	case isOwner != simBusy.isOwnerLate:
		return 0
	case isOwner && hasWoken:
		simBusy.owner = 0 // its wait is over
		return limit
	case now < simBusy.from || now > simBusy.deadline || !simStallOneIn(odds):
		return 0
	}
	// A stall that ends soon after the deadline leaves more for later timers.
	return min(limit, simBusy.deadline-now) + limit/8
}
