package runtime

import (
	"internal/runtime/syscall/linux"
	"unsafe"
)

// Between two turns, the scheduler may inspect a process. An inspection neither allocates, draws nor
// grows a goroutine's stack, so it does not change the run.

// The values that inspections share with package simproc.
const (
	// simInspectGoroutines and simInspectHold take the place of the end of a turn.
	simInspectGoroutines = 1
	simInspectHold       = 2
	// simTimerInspected marks the response to an inspection.
	simTimerInspected = 4
	// simObservesDelays and simObservesStart are the bits of simArgs.observes. With the second, the
	// process waits for a debugger before any package is initialized.
	simObservesDelays = 1
	simObservesStart  = 2
)

// A debugger knows the next variables by the names that package world/sim uses for actors.

// simSeconds is the time on the run's clock.
//
//go:linkname simSeconds sim.Seconds
var simSeconds float64

// simOrigin is the value of simNow at the start of that clock. The debugger sets it.
//
//go:linkname simOrigin sim.Origin
var simOrigin int64

// simReleased is set by the debugger once it has attached.
//
//go:linkname simReleased sim.Released
var simReleased bool

// simNoteRun is called whenever a goroutine begins to run. No time passes until it blocks again.
func simNoteRun(gp *g) {
	simNoteBirth(gp)
	gp.simRanAt = simNow()
	simHasWoken = !gp.sim.isPreempted
	simSeconds = float64(gp.simRanAt-simOrigin) / 1e9
}

// simInspect performs an inspection.
//
//go:nosplit
func simInspect(kind int64) {
	if kind == simInspectGoroutines {
		systemstack(simReportGoroutines)
		return
	}
	systemstack(simAwaitDebugger)
	simHeldHere()
	systemstack(func() { simRespond(simTimerInspected, 0) })
}

// simHeldHere is where a debugger stops a process that it has released. All goroutines of the program
// are blocked, and the other processes wait.
//
//go:noinline
//go:nosplit
func simHeldHere() {}

// simResponse is the buffer of the response to an inspection, and of a notice. Further text is dropped.
var simResponse struct {
	// timer, size and draw are the header of any report.
	timer, size, draw uint64
	text              [16 << 20]byte
}

// simRespond sends the first size bytes of simResponse.text to the scheduler. timer marks the report.
func simRespond(timer uint64, size int) {
	r := &simResponse
	r.timer = timer
	r.size = uint64(size)
	for sent, total := 0, int(unsafe.Offsetof(r.text))+size; sent < total; {
		n := write1(simReportsFD, add(unsafe.Pointer(r), uintptr(sent)), int32(total-sent))
		if n < 0 && n != -_EINTR {
			return // the scheduler has exited
		}
		sent += int(max(n, 0))
	}
}

// simReportGoroutines sends the stacks of the program's blocked goroutines in the format of a panic. The
// header of each has the simulated time for which it has waited.
func simReportGoroutines() {
	g0 := getg()
	g0.writebuf = simResponse.text[:0]
	forEachGRace(func(gp *g) {
		if gp.bubble == nil || readgstatus(gp) != _Gwaiting {
			return
		}
		print("goroutine ", gp.goid, " [", gp.waitreason.String(), ", ", (simNow()-gp.simRanAt)/1e6, " ms]:\n")
		traceback(^uintptr(0), ^uintptr(0), 0, gp)
		print("\n")
	})
	size := len(g0.writebuf)
	g0.writebuf = nil
	simRespond(simTimerInspected, size)
}

// simAwaitDebugger tells the scheduler that a debugger may attach, and waits until one has.
func simAwaitDebugger() {
	// With Yama, only an ancestor may trace a process unless that process allows more. See prctl(2).
	const setTracer, anyTracer = 0x59616d61, ^uintptr(0)
	linux.Syscall6(linux.SYS_PRCTL, setTracer, anyTracer, 0, 0, 0, 0)
	simRespond(simTimerInspected, 0)
	const pollMicroseconds = 1000
	for !simReleased {
		usleep(pollMicroseconds)
	}
	simReleased = false
	simSeconds = float64(simNow()-simOrigin) / 1e9
}
