package runtime

import (
	"internal/runtime/sys"
	"unsafe"
)

// A stall keeps one goroutine from running for long enough that a timer, a round trip or a sync can overtake
// it. Stalls at random points would nearly all hit the busiest loops. The chance of a stall therefore
// depends on how rare the visit of its site is.

const (
	// simSiteFrames is the number of return addresses that identify a site. The first two may be in the
	// runtime.
	simSiteFrames = 4
	// simSiteBits is the logarithm of the size of simSites.
	simSiteBits = 15
	// A site of a server is cold if it has had no visit for this many nanoseconds.
	simCold = 200_000_000
	// The periods in which any goroutine is stalled take at most one in simStallShare parts of the time,
	// apart from a burst.
	simStallShare = 4
	// In a standalone process, a burst lasts at most simStallBurst times as long as the longest stall.
	simStallBurst = 3
	// A stall at a site of a server that is not cold is simBusyDivisor times shorter.
	simBusyDivisor = 4
	// simStallsMax bounds the stalls of a standalone process. It must match simproc.StallsMax.
	simStallsMax = 1000
	// simSlowOdds replaces a simPolicy.stallOdds of 0 while simPauseMax is set.
	simSlowOdds = 60
)

// simSite holds the history of the sites that have the same hash.
type simSite struct {
	// visitedAt is in nanoseconds since the start of the process.
	visitedAt int64
	visits    uint32
	// isNearProgram is false for a site that is deep within the standard library.
	isNearProgram bool
	// isInTest is the result of simIsInTest, for the site of a timer.
	isInTest bool
}

// simFamiliarityMax bounds the familiarity of a site.
const simFamiliarityMax = 1 << 20

// visit records a visit, and returns the nanoseconds since the previous one. familiarity is 1 for the first
// visit. It grows with each further one, and is small again after a long absence.
func (s *simSite) visit() (idle int64, familiarity uint64) {
	uptime := simNow() - int64(simArgs.time)
	idle = uptime - s.visitedAt
	s.visitedAt = uptime
	s.visits++
	return idle, max(1, min(uint64(s.visits), uint64(uptime/max(idle, 1)), simFamiliarityMax))
}

// simListedStall is the part of a simproc.Stall that the process and the scheduler exchange.
type simListedStall struct {
	// id combines the site with the number of the visit. Unlike a time, it seldom changes if other
	// stalls are removed.
	id     uint64
	length int64
}

var (
	simSites [1 << simSiteBits]simSite
	// simStallRandom is the state of the random numbers that choose the stalls. Nothing else uses them, so
	// a run is the same whether its stalls are chosen or listed.
	simStallRandom uint64
	// simStalls counts the stalls of a standalone process.
	simStalls int
	// simStalledUntil is the latest end of any stall.
	simStalledUntil int64
	// simStallsPaidAt is the time from which on the earlier stalls no longer limit the next ones.
	simStallsPaidAt int64
	// simListed, if not nil, replaces the random stalls. It is a part of simListedBuffer.
	simListed       []simListedStall
	simListedBuffer [simStallsMax]simListedStall
	// simPauseMax, if not 0, replaces simPolicy.stallMax, with any policy.
	simPauseMax int64
)

// simSetPauseMax sets simPauseMax.
func simSetPauseMax(ns int64) {
	simPreempts = true
	simPauseMax = ns
}

// simListStalls sets simListed from the data of a packet. It does not allocate.
func simListStalls(data []byte) {
	buffer := (*[unsafe.Sizeof(simListedBuffer)]byte)(unsafe.Pointer(&simListedBuffer))
	simListed = simListedBuffer[:copy(buffer[:], data)/int(unsafe.Sizeof(simListedStall{}))]
}

// simMayStall reports whether a goroutine can stall at a point.
func simMayStall(point int, hasWoken bool) bool {
	if !simStandalone {
		return simPolicy.stallOdds != 0 || simPauseMax != 0
	}
	// A short test can have only a few stalls. Unless it has a data race, one at an allocation has the
	// same effect as one at the next synchronization.
	return simPolicy.stallOdds != 0 && (point != simAtAllocation || hasWoken) && !simIsSpinning()
}

// simStall records a visit, stalls the calling goroutine if that is due, and reports whether it did. hash is
// the result of simHashCallers in the caller.
//
//go:noinline
func simStall(point int, hash uint64, hasWoken bool) bool {
	gp := getg()
	if simStandalone {
		// The goroutine's function and the height of its stack distinguish most callers, without a walk.
		hash = (hash + uint64(gp.startpc)<<16 + uint64(gp.stack.hi-sys.GetCallerSP())) * 0x9e3779b97f4a7c15
	}
	site := &simSites[hash>>(64-simSiteBits)]
	if site.visits == 0 {
		const ownFrames = 2
		site.isNearProgram = simIsNearProgram(ownFrames + simSiteFrames + 1)
	}
	idle, familiarity := site.visit()

	stall := simListedStall{id: hash&^(1<<32-1) | uint64(site.visits)}
	// The three ways need different amounts of stack, whose growth would change the layout of the heap.
	systemstack(func() {
		switch {
		case simListed != nil:
			stall.length = simListedLength(stall.id)
		case !simStandalone:
			stall.length = simChooseServerStall(point, idle)
		case site.isNearProgram || hasWoken:
			stall.length = simChooseTestStall(gp, familiarity, hasWoken)
		}
	})
	if stall.length == 0 {
		return false
	}
	simNotice(simNoticeStalled, "", unsafe.String((*byte)(noescape(unsafe.Pointer(&stall))), unsafe.Sizeof(stall)))
	simDelay(point, stall.length)
	return true
}

// simListedLength returns the length of a stall in simListed, or 0.
func simListedLength(id uint64) int64 {
	for _, stall := range simListed {
		if stall.id == id {
			return stall.length
		}
	}
	return 0
}

// simChooseServerStall returns the length of a stall at a site that has been idle for some nanoseconds, or 0.
// Cold code, such as the installation of a snapshot, gets the longest stalls. No site is cold at first, so that
// the start is not slow. All other synchronizations get the same number of stalls per second.
func simChooseServerStall(point int, idle int64) int64 {
	isCold := idle >= simCold
	if !isCold && (point == simAtAllocation || simSplitMix(&simStallRandom)%simCold >= uint64(idle)) {
		return 0
	}
	odds, limit := simPolicy.stallOdds, int64(simPolicy.stallMax)
	if simPauseMax != 0 {
		odds, limit = simSlowOdds, simPauseMax
	}
	switch {
	case !simStallOneIn(odds):
		return 0
	case isCold:
		return simAdmitStall(simDelayUpTo(limit), limit+limit/simBusyDivisor)
	}
	length := simDelayUpTo(limit / simBusyDivisor)
	return simAdmitStall(length, length) // leaves the burst to cold sites
}

// simChooseTestStall returns the length of a stall of a goroutine in a standalone process, or 0. A test fails
// once some margin is exceeded, so its stalls are close to their limit.
func simChooseTestStall(gp *g, familiarity uint64, hasWoken bool) int64 {
	if !simTestHasStarted || simStalls == simStallsMax {
		return 0
	}
	limit := int64(simPolicy.stallMax)
	needed := simChooseBusyStall(gp, familiarity, hasWoken)
	if needed == 0 && simStallOneIn(simPolicy.stallOdds*familiarity) {
		needed = limit
	}
	if needed == 0 {
		return 0
	}
	length := min(needed, limit-int64(simSplitMix(&simStallRandom)%uint64(limit/4+1)))
	if simAdmitStall(length, simStallBurst*limit) == 0 {
		return 0
	}
	simStalls++
	return length
}

// simStallOneIn reports true for one in odds calls.
func simStallOneIn(odds uint64) bool { return simOneIn(simSplitMix(&simStallRandom), odds) }

// simAdmitStall returns length, or 0 if the stalls would then exceed their share by more than one uninterrupted
// stall of the length burst does.
func simAdmitStall(length, burst int64) int64 {
	now := simNow()
	end := max(simStalledUntil, now+length)
	paidAt := max(simStallsPaidAt, now) + simStallShare*(end-max(simStalledUntil, now))
	if paidAt-end > (simStallShare-1)*burst {
		return 0
	}
	simStalledUntil, simStallsPaidAt = end, paidAt
	return length
}

// simDelayUpTo returns a random number that is about log-uniform over the eight octaves up to limit.
func simDelayUpTo(limit int64) int64 {
	top := limit >> (simDraw() % 8)
	return top - int64(simDraw()%uint64(top/2+1))
}
