package runtime

import (
	"internal/runtime/sys"
	"internal/stringslite"
	"unsafe"
)

// A site names a place in the program in a way that survives a rebuild: by a kind of operation, the
// function that performs it, and optionally one of that function's callers. See world.Site.
//
// The runtime reports the sites of its delays to the scheduler, and pauses goroutines at the sites
// that the scheduler has chosen. Reports neither allocate, draw nor grow a goroutine's stack, so they
// do not change the run.

// The operations at which a goroutine can pause, in the order of the values of world.Point.
const (
	simAtAllocation = iota + 1
	simAtLock
	simAtChannel
	simAtSync
	simAtFile
	simAtAtomic
	simAtWake
)

// simTimerDelay marks the report of a delay, which precedes the report that ends the turn.
const simTimerDelay = 3

// simSiteDepth is the number of frames that are examined.
const simSiteDepth = 40

// simFunction describes the function that contains an address.
type simFunction struct {
	pc uintptr
	// name is the result of simShortName.
	name string
	// primitive is set if the function is not the program's choice of what to do, but only a means:
	// a part of the standard library, or a wrapper of a system call.
	primitive bool
}

// simFunctionBits is the logarithm of the size of simFunctions.
const simFunctionBits = 12

// simFunctions caches the results of simFunctionAt, by a hash of the address.
var simFunctions [1 << simFunctionBits]simFunction

// simPrimitives holds the prefixes of the names of functions that are primitive wherever their files are.
var simPrimitives = [...]string{"runtime.", "internal/", "sync.", "sync/", "syscall.", "os.", "golang.org/x/sys/"}

// simFunctionAt returns the function of an address. The result is valid until the next call. It must
// run on the system stack.
func simFunctionAt(pc uintptr) *simFunction {
	cached := &simFunctions[pc*0x9e3779b97f4a7c15>>(64-simFunctionBits)]
	if cached.pc == pc {
		return cached
	}
	f := findfunc(pc)
	name := funcname(f)
	*cached = simFunction{pc: pc, name: simShortName(name), primitive: name == "" || simIsStandard(f)}
	for _, prefix := range simPrimitives {
		cached.primitive = cached.primitive || stringslite.HasPrefix(name, prefix)
	}
	return cached
}

// simIsStandard reports whether a function's file belongs to the standard library.
func simIsStandard(f funcInfo) bool {
	file, _ := funcline1(f, f.entry(), false)
	location, _ := simLocate(file)
	return location == simGoSources
}

// simShortName removes the parts of a function's name that an unrelated change may alter: type
// arguments, the numbers of closures, and the directory of the package.
func simShortName(name string) string {
	name, _, _ = stringslite.Cut(name, "[")
	name, _, _ = stringslite.Cut(name, "-range")
	start := 0
	for i := range len(name) {
		if name[i] == '/' {
			start = i + 1
		}
	}
	name = name[start:]
	for _, closure := range [...]string{".func", ".gowrap", ".deferwrap"} {
		if outer, number, _ := stringslite.Cut(name, closure); number != "" && '0' <= number[0] && number[0] <= '9' {
			name = outer
		}
	}
	return name
}

// simChosenPause is a pause that the scheduler has requested. See world.GoroutinePause.
type simChosenPause struct {
	point    int
	function string
	caller   string
	odds     uint64
	length   int64
	// next is the earliest time of the next pause. One goroutine pauses at a time, and others then get
	// as long to overtake it and to catch up.
	next int64
}

var (
	// simChosen holds the pauses that are in effect.
	simChosen []simChosenPause
	// simChosenPoints has the bit 1<<point set for each element of simChosen.
	simChosenPoints uint
)

// simAddPause adds an element to simChosen.
func simAddPause(point int, function, caller string, odds uint64, length int64) {
	pause := simChosenPause{point: point, function: function, caller: caller, odds: odds, length: length}
	simChosen = append(simChosen, pause)
	simChosenPoints |= 1 << point
	simPreempts = true
}

// simRemovePauses empties simChosen. Pauses that have begun last their full length.
func simRemovePauses() {
	simChosen = nil
	simChosenPoints = 0
}

// simPauseIfChosen pauses the calling goroutine if it is at the site of an element of simChosen.
// simMayPause must be true.
func simPauseIfChosen(point int) {
	if simChosenPoints&(1<<point) == 0 {
		return
	}
	for i := range simChosen {
		p := &simChosen[i]
		if p.point == point && simNow() >= p.next && simIsAt(p.function, p.caller) && simDraw()%p.odds == 0 {
			p.next = simNow() + 2*p.length
			simReportDelay(point, p.length, true /* chosen */)
			timeSleep(p.length)
			return
		}
	}
}

// simIsAt reports whether function is the innermost function on the stack that is not primitive, and
// caller is "" or further up.
//
//go:nosplit
func simIsAt(function, caller string) (isAt bool) {
	frame := simFrame{pc: sys.GetCallerPC(), sp: sys.GetCallerSP(), top: getg().stack.hi}
	systemstack(func() {
		inside := false
		for depth := 0; depth < simSiteDepth && frame.pc != 0 && !isAt; depth++ {
			switch f := simFunctionAt(frame.pc); {
			case f.primitive:
			case inside:
				isAt = f.name == caller
			case f.name != function:
				return
			default:
				inside = true
				isAt = caller == ""
			}
			frame = frame.caller()
		}
	})
	return isAt
}

// simDelayReport is the buffer of simReportDelay. A pipe accepts this much in one piece.
var simDelayReport struct {
	// timer, size and draw are the header of any report.
	timer, size, draw uint64
	time, length      int64
	point, chosen     uint64
	names             [simNamesSize]byte
}

// simNamesSize bounds the names in a report.
const simNamesSize = 4000

// simCopyNames stores the functions on a stack that are not primitive, innermost first, and returns
// their size. Each ends in a zero byte. It must run on the system stack.
func simCopyNames(names *[simNamesSize]byte, frame simFrame) uintptr {
	used := 0
	for depth := 0; depth < simSiteDepth && frame.pc != 0; depth++ {
		if f := simFunctionAt(frame.pc); !f.primitive && used+len(f.name) < len(names) {
			used += copy(names[used:], f.name)
			names[used] = 0
			used++
		}
		frame = frame.caller()
	}
	return uintptr(used)
}

// simReportDelay tells the scheduler that the calling goroutine is about to be delayed for length
// nanoseconds. Unless the pause was chosen, it does so only if the scheduler observes all delays.
//
//go:nosplit
func simReportDelay(point int, length int64, chosen bool) {
	if !chosen && simArgs.observes&simObservesDelays == 0 {
		return
	}
	frame := simFrame{pc: sys.GetCallerPC(), sp: sys.GetCallerSP(), top: getg().stack.hi}
	systemstack(func() {
		r := &simDelayReport
		size := unsafe.Offsetof(r.names) + simCopyNames(&r.names, frame)
		r.timer = simTimerDelay
		r.size = uint64(size - unsafe.Offsetof(r.time))
		r.time = simNow()
		r.length = length
		r.point = uint64(point)
		r.chosen = uint64(bool2int(chosen))
		write1(simReportsFD, unsafe.Pointer(r), int32(size))
	})
}

// simDelay reports a delay, and sleeps for it.
func simDelay(point int, length int64) {
	simReportDelay(point, length, false /* chosen */)
	simSuspend(length)
}

// simBeforeSync is called before the sync of a file or a directory.
func simBeforeSync() {
	if simMayPause() {
		simPauseIfChosen(simAtSync)
		simReach(simAtSync, simHashCallers(sys.GetCallerPC(), sys.GetCallerSP(), simFileFrames), simFileFrames)
	}
}

// simAwaitSync blocks the calling goroutine for the duration of a sync.
func simAwaitSync(length int64) { simDelay(simAtSync, length) }

// simBeforeFileChange is called before any other operation that changes a file or a directory. Such
// an operation takes no time, but a fault may have to follow it.
func simBeforeFileChange() {
	if simMayPause() {
		simPauseIfChosen(simAtFile)
		simReach(simAtFile, simHashCallers(sys.GetCallerPC(), sys.GetCallerSP(), simFileFrames), simFileFrames)
		simReportDelay(simAtFile, 0, false /* chosen */)
	}
}
