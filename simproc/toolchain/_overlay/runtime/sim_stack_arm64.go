package runtime

import (
	"internal/abi"
	"internal/runtime/sys"
	"unsafe"
)

// simLink is the link register, in which a call leaves its return address. A function saves it at the bottom
// of its frame, but one that calls no other may have no frame.
type simLink struct{ pc uintptr }

// simLinkAt returns the link register of the code that a signal has interrupted.
func simLinkAt(c *sigctxt) simLink { return simLink{pc: c.siglr()} }

// simFrameSizes caches the results of simFrameSize and simIsInjected, by a hash of the address.
var simFrameSizes [1 << simFrameSizeBits]struct {
	pc         uintptr
	size       int32
	isInjected bool
}

// caller returns the frame of the function's caller. f.pc must not be 0.
//
//go:nosplit
func (f simFrame) caller() simFrame {
	pc := f.pc
	cached := &simFrameSizes[pc*0x9e3779b97f4a7c15>>(64-simFrameSizeBits)]
	if cached.pc != pc {
		// The lookup has a random cache, so it must not be able to grow the goroutine's stack.
		systemstack(func() {
			cached.size = int32(simFrameSize(pc))
			cached.isInjected = simIsInjected(pc)
		})
		cached.pc = pc
	}
	caller := simFrame{pc: f.link.pc, sp: f.sp + uintptr(cached.size), top: f.top}
	if cached.size < 0 || caller.sp >= f.top {
		return simFrame{}
	}
	if cached.size > 0 {
		caller.pc = *(*uintptr)(unsafe.Pointer(f.sp))
	}
	if cached.isInjected {
		caller.link.pc = *(*uintptr)(unsafe.Pointer(caller.sp))
		caller.sp += sys.StackAlign
	}
	return caller
}

// simIsInjected reports whether pc is in a function whose call the signal handler fakes. The handler first
// pushes the link register of the interrupted function; see sigctxt.preparePanic and sigctxt.pushCall.
func simIsInjected(pc uintptr) bool {
	f := findfunc(pc)
	if !f.valid() {
		return false
	}
	return f.funcID == abi.FuncID_sigpanic || f.funcID == abi.FuncID_asyncPreempt || f.funcID == abi.FuncID_debugCallV2
}
