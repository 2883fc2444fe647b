package runtime

import "internal/runtime/sys"

// simMayPause reports whether the caller may sleep. A timer, for example, may not: it sends to its
// channel on the system stack.
func simMayPause() bool {
	gp := getg()
	inProgram := gp.bubble != nil && gp != simDriver && !gp.simIsGuest && gp == gp.m.curg
	return inProgram && simHeld <= 0 && gp.m.locks == 0 && gp.m.preemptoff == ""
}

// simHasFaults is set once the scheduler has requested pauses or watched places. Until then, a process
// without random pauses skips all checks.
var simHasFaults bool

// simPauseMax, if not 0, replaces the bound on long pauses, in nanoseconds.
var simPauseMax int64

// simSetPauseMax sets simPauseMax.
func simSetPauseMax(ns int64) {
	simHasFaults = true
	simPauseMax = ns
}

// simSlowOdds replaces a simArgs.pause of 0 while simPauseMax is set.
const simSlowOdds = 200

// simPauseOdds returns the number of operations per random pause, or 0 if there are no such pauses.
func simPauseOdds() uint64 {
	if simArgs.pause == 0 && simPauseMax > 0 {
		return simSlowOdds
	}
	return simArgs.pause
}

// simDelayUpTo returns a random number that is about log-uniform over the eight octaves up to limit.
func simDelayUpTo(limit int64) int64 {
	top := limit >> (simDraw() % 8)
	return top - int64(simDraw()%uint64(top/2+1))
}

// Long pauses at synchronizations take at most one in simSyncPauseShare parts of the time.
const simSyncPauseShare = 8

// simNextSyncPause is the earliest time of the next long pause at a synchronization.
var simNextSyncPause int64

// simPauseAtSync occasionally delays a goroutine that is about to acquire a lock or use a channel.
// The gap between two critical sections often has no allocation, so simPause cannot widen it. A
// real scheduler may preempt the goroutine at the same point.
//
// A long pause lets a request or a disk sync overtake the goroutine. Its probability grows with the
// time since the site's last visit, so that all busy sites get the same number per second.
func simPauseAtSync(point int) {
	if (simArgs.pause == 0 && !simHasFaults) || !simMayPause() {
		return
	}
	if simStandalone {
		simSpend(simSyncCost)
		simPreempt(point)
		return
	}
	simPauseIfChosen(point)
	site := simHashCallers(sys.GetCallerPC(), sys.GetCallerSP(), simSiteFrames)
	simReach(point, site, simSiteFrames)
	odds := simPauseOdds()
	if odds == 0 {
		return
	}
	idleMs := simVisit(site)
	if simDraw()%odds != 0 {
		return
	}
	if now := simNow(); now >= simNextSyncPause && simDraw()%simColdMs < uint64(idleMs) {
		long := int64(1e6) << (simDraw() % 7) // 1 to 64 ms
		if simPauseMax > 0 {
			long = simDelayUpTo(simPauseMax / 4)
		}
		simNextSyncPause = now + simSyncPauseShare*long
		simDelay(point, long)
		return
	}
	if simArgs.pause != 0 {
		simDelay(point, 1000) // lets all runnable goroutines pass, and seldom costs another turn
	}
}
