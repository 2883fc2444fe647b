package runtime

import (
	"internal/runtime/sys"
	"unsafe"
)

// A place is an operation of the program together with the calls that have led to it. The runtime
// counts the visits of each place. While the scheduler watches, a goroutine that reaches a place asks
// it whether to continue, so all policy is outside of the process. See simproc.Visit.

const (
	// simTimerVisit marks the report of a visit, to which the scheduler responds within the turn.
	simTimerVisit = 5
	simTurnsFD    = 3
	// simFileFrames replaces simSiteFrames for file operations, which pass through more wrappers.
	simFileFrames = 14
	// simPlaceBits is the logarithm of the size of simPlaces.
	simPlaceBits = 15
	// simPlaceProbes bounds the search for a place. A new one then replaces an old one.
	simPlaceProbes = 8
	// simHoldsMax bounds the goroutines that are held at a time. It must match simproc.HoldsMax.
	simHoldsMax = 16
)

// simPlace holds the history of a place. Its times are results of simUptimeMs.
type simPlace struct {
	// key is 0 in an unused element.
	key       uint32
	visits    uint32
	visitedAt uint32
	// mutedUntil is the time before which no visit is reported.
	mutedUntil uint32
	// reportedIn is the latest simWatch.round that needs no further report.
	reportedIn uint32
}

// simForever is a time that no process reaches.
const simForever = ^uint32(0)

var (
	simPlaces [1 << simPlaceBits]simPlace
	// simWatch selects the visits that are reported.
	simWatch struct {
		isOn bool
		// round counts the calls of simSetWatch.
		round uint32
		// idleMinMs is the time for which a place must have had no visit, unless it never had one.
		idleMinMs uint32
	}
	// simHolds holds the goroutines that wait for simEndHold.
	simHolds [simHoldsMax]struct {
		id uint64
		gp guintptr
	}
	// simVerdict is the buffer of the scheduler's response. See simproc.Verdict.
	simVerdict struct{ hold, muteMs uint64 }
)

// simSetWatch begins a new round of reports, or ends the reports.
func simSetWatch(isOn bool, idleMin int64) {
	simPreempts = true
	simWatch.isOn = isOn
	simWatch.round++
	simWatch.idleMinMs = uint32(idleMin / 1e6)
}

// simEndHold continues the goroutine of a hold, if there is one.
func simEndHold(id uint64) {
	for i := range simHolds {
		if h := &simHolds[i]; h.id == id {
			h.id = 0
			goready(h.gp.ptr(), 0)
		}
	}
}

// simFindPlace returns the element of simPlaces for a hash, which it adds if necessary.
func simFindPlace(hash uint64) *simPlace {
	key := uint32(hash>>16) | 1
	var oldest *simPlace
	for i := range uint64(simPlaceProbes) {
		p := &simPlaces[(hash>>(64-simPlaceBits)+i)%(1<<simPlaceBits)]
		if p.key == key {
			return p
		}
		if p.key == 0 {
			oldest = p
			break
		}
		if oldest == nil || p.visitedAt < oldest.visitedAt {
			oldest = p
		}
	}
	*oldest = simPlace{key: key}
	return oldest
}

// simReach records a visit, and holds the calling goroutine if the scheduler so decides. site is the
// result of simHashCallers for the caller's caller and that number of frames. simMayPause must be true.
//
//go:noinline
func simReach(point int, site uint64, frames int) {
	// Most operations are deep within the standard library, and are no places.
	now := simUptimeMs()
	inner := simFindPlace(site)
	inner.visitedAt = now
	if inner.visits == 0 {
		inner.visits = 1
		const ownFrames = 2
		if !simIsNearProgram(ownFrames + frames) {
			inner.mutedUntil = simForever
		}
	}
	if inner.mutedUntil == simForever {
		return
	}

	// The height of the stack distinguishes most chains of callers, without a walk.
	height := uint64(getg().stack.hi - sys.GetCallerSP())
	p := simFindPlace((site + height) * 0x9e3779b97f4a7c15)
	visits, idleMs := p.visits, now-p.visitedAt
	p.visits++
	p.visitedAt = now
	isWanted := simWatch.isOn && (visits == 0 || idleMs >= simWatch.idleMinMs)
	hasEnded := simEnding == nil
	if !isWanted || p.reportedIn == simWatch.round || now < p.mutedUntil || hasEnded {
		return
	}

	simReportVisit(point, visits, idleMs)
	if simVerdict.muteMs == 0 {
		p.reportedIn = simWatch.round
	}
	p.mutedUntil = now + uint32(simVerdict.muteMs)
	if simVerdict.hold != 0 {
		simBeginHold(simVerdict.hold)
	}
}

// simBeginHold blocks the calling goroutine until simEndHold.
func simBeginHold(id uint64) {
	for i := range simHolds {
		if h := &simHolds[i]; h.id == 0 {
			h.id = id
			h.gp.set(getg())
			gopark(nil, nil, waitReasonSleep, traceBlockSleep, 1)
			return
		}
	}
	throw("too many held goroutines")
}

// simIsNearProgram reports whether one of the innermost frames is not primitive.
//
//go:nosplit
func simIsNearProgram(frames int) (isNear bool) {
	frame := simFrame{pc: sys.GetCallerPC(), sp: sys.GetCallerSP(), top: getg().stack.hi}
	systemstack(func() {
		for depth := 0; depth < frames && frame.pc != 0 && !isNear; depth++ {
			isNear = !simFunctionAt(frame.pc).primitive
			frame = frame.caller()
		}
	})
	return isNear
}

// simVisitReport is the buffer of simReportVisit. A pipe accepts this much in one piece.
var simVisitReport struct {
	// timer, size and draw are the header of any report.
	timer, size, draw uint64
	time, idle, age   int64
	point, visits     uint64
	goroutine         uint64
	isCallback        uint64
	names             [simNamesSize]byte
}

// simReportVisit describes a visit to the scheduler, and reads simVerdict.
//
//go:nosplit
func simReportVisit(point int, visits, idleMs uint32) {
	gp := getg()
	frame := simFrame{pc: sys.GetCallerPC(), sp: sys.GetCallerSP(), top: gp.stack.hi}
	systemstack(func() {
		r := &simVisitReport
		size := unsafe.Offsetof(r.names) + simCopyNames(&r.names, frame)
		r.timer = simTimerVisit
		r.size = uint64(size - unsafe.Offsetof(r.time))
		r.time = simNow()
		r.idle = int64(idleMs) * 1e6
		r.age = r.time - gp.simBirth.time
		r.point = uint64(point)
		r.visits = uint64(visits)
		r.goroutine = gp.simBirth.number
		r.isCallback = uint64(bool2int(gp != simMainGoroutine && simFunctionAt(gp.gopc).primitive))
		for write1(simReportsFD, unsafe.Pointer(r), int32(size)) == -_EINTR {
		}
		simVerdict.hold = 0 // the read fails if the scheduler has exited
		for read(simTurnsFD, unsafe.Pointer(&simVerdict), int32(unsafe.Sizeof(simVerdict))) == -_EINTR {
		}
	})
}

// simBirth describes the first run of a goroutine.
type simBirth struct {
	// goid tells whether the record is that of an earlier goroutine, whose memory was reused.
	goid   uint64
	number uint64
	time   int64
}

// simBirths counts the goroutines of the program.
var simBirths uint64

// simNoteBirth sets gp.simBirth, unless the goroutine has run before.
func simNoteBirth(gp *g) {
	if gp.bubble != nil && gp.simBirth.goid != gp.goid {
		simBirths++
		gp.simBirth = simBirth{goid: gp.goid, number: simBirths, time: simNow()}
	}
}
