package runtime

import "internal/runtime/sys"

// simMayPause reports whether the caller may sleep. A timer, for example, may not: it sends to its
// channel on the system stack.
func simMayPause() bool {
	gp := getg()
	inProgram := gp.bubble != nil && gp != simDriver && gp == gp.m.curg
	return inProgram && simHeld <= 0 && gp.m.locks == 0 && gp.m.preemptoff == ""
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
	if (simArgs.pause == 0 && simChosenPoints == 0) || !simMayPause() {
		return
	}
	simPauseIfChosen(point)
	if simArgs.pause == 0 {
		return
	}
	idleMs := simVisit(sys.GetCallerPC(), sys.GetCallerSP())
	if simDraw()%simArgs.pause != 0 {
		return
	}
	if now := simNow(); now >= simNextSyncPause && simDraw()%simColdMs < uint64(idleMs) {
		long := int64(1e6) << (simDraw() % 7) // 1 to 64 ms
		simNextSyncPause = now + simSyncPauseShare*long
		simDelay(point, long)
		return
	}
	simDelay(point, 1000) // lets all runnable goroutines pass, and seldom costs another turn
}
