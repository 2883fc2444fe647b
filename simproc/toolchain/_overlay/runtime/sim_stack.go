package runtime

import (
	"internal/abi"
	"internal/runtime/sys"
	"internal/stringslite"
	"unsafe"
)

// simFrame is a position in a walk of a stack. The walk uses the frame sizes that the compiler has
// recorded, and never the frame pointer: assembly may leave any value in that register, and Go
// functions then save the value in their frames.
//
// The stack must not move during a walk, so callers are nosplit or run on the system stack.
type simFrame struct {
	// link is set only if a signal has interrupted the function.
	link simLink
	// pc is the address at which the function continues, or 0 at the end of the walk.
	pc uintptr
	sp uintptr
	// top is the end of the stack.
	top uintptr
}

// simFrameSizeBits is the logarithm of the size of simFrameSizes.
const simFrameSizeBits = 13

// simFrameSize returns the number of bytes by which the function at pc has lowered the stack pointer.
// It returns -1 if the caller cannot be found, as in C code or in a function that switches stacks.
func simFrameSize(pc uintptr) int {
	f := findfunc(pc)
	if !f.valid() || f.pcsp == 0 || f.flag&(abi.FuncFlagTopFrame|abi.FuncFlagSPWrite) != 0 {
		return -1
	}
	return int(funcspdelta(f, pc))
}

// A panic or a signal in the overlay is a bug of Ordeal. It is reported to the scheduler when it is
// raised, because the program may recover from a panic or redirect its standard error.

// The values that a report of a crash shares with package simproc.
const (
	simReportsFD    = 4
	simTimerCrashed = 2
)

// simCrashed is set once the overlay has crashed.
var simCrashed bool

// simCheckPanic is called at the start of each panic. It makes a panic of the overlay fatal.
func simCheckPanic(value any) {
	simCheckCrash(sys.GetCallerPC(), sys.GetCallerSP(), simLink{}, getg())
	if !simCrashed {
		return
	}
	simHold(true)
	message := "unknown value"
	switch v := value.(type) {
	case error:
		message = v.Error()
	case string:
		message = v
	}
	throw(message)
}

// simCheckCrash notifies the scheduler if the overlay has caused a crash. pc, sp and link locate the
// innermost frame, which is on the stack of gp.
//
//go:nosplit
func simCheckCrash(pc, sp uintptr, link simLink, gp *g) {
	systemstack(func() {
		if simCrashed || sp < gp.stack.lo {
			return
		}
		if simInOverlay(simFrame{link: link, pc: pc, sp: sp, top: gp.stack.hi}) {
			simCrashed = true
			header := [3]uint64{simTimerCrashed}
			write1(simReportsFD, unsafe.Pointer(&header), int32(unsafe.Sizeof(header)))
		}
	})
}

// simInOverlay reports whether a frame belongs to the overlay, or to functions of the runtime and
// of package syscall that the overlay has called.
func simInOverlay(frame simFrame) bool {
	for ; frame.pc != 0; frame = frame.caller() {
		f := findfunc(frame.pc)
		if !f.valid() {
			return false
		}
		name := funcname(f)
		if name == "runtime.simStart" { // the program may have started a function of the runtime
			return false
		}
		in := func(prefix string) bool { return stringslite.HasPrefix(name, prefix) }
		forwards := in("runtime.") || in("syscall.") || in("internal/runtime/") || in("internal/bytealg.")
		// Assembly functions such as memeqbody have no package.
		forwards = forwards || stringslite.IndexByte(name, '.') < 0
		if forwards || in("net.") || in("os/signal.") {
			// A function of the overlay may be inlined into another, or the reverse.
			if simIsOverlayCode(f, f.entry()) || simIsOverlayCode(f, max(frame.pc-1, f.entry())) {
				return true
			}
		}
		if !forwards {
			return false
		}
	}
	return false
}

// simIsOverlayCode reports whether an address in a patched package was compiled from a file of the
// overlay. The names of those files are sim.go and sim_*.go.
func simIsOverlayCode(f funcInfo, pc uintptr) bool {
	file, _ := funcline1(f, pc, false)
	start := len(file)
	for start > 0 && file[start-1] != '/' {
		start--
	}
	return file[start:] == "sim.go" || stringslite.HasPrefix(file[start:], "sim_")
}

// simStoreHandler handles a write to a protected page, and reports whether the write may be
// repeated. It runs in the signal handler.
var simStoreHandler func(address uintptr) bool

// simAtStore sets simStoreHandler.
func simAtStore(f func(address uintptr) bool) { simStoreHandler = f }

// simIsStore reports whether a signal was a store to a mapped file, which is now permitted.
func simIsStore(sig uint32, c *sigctxt) bool {
	protected := sig == _SIGSEGV && c.sigcode() == _SEGV_ACCERR && c.fault() != c.sigpc()
	return protected && simStoreHandler != nil && simStoreHandler(c.fault())
}
