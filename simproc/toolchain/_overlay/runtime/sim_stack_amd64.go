package runtime

import (
	"internal/goarch"
	"unsafe"
)

// simLink is empty, because a call pushes its return address on the stack.
type simLink struct{}

// simLinkAt returns the link register of the code that a signal has interrupted.
func simLinkAt(*sigctxt) simLink { return simLink{} }

// simFrameSizes caches the results of simFrameSize, by a hash of the address.
var simFrameSizes [1 << simFrameSizeBits]struct {
	pc   uintptr
	size int
}

// caller returns the frame of the function's caller. f.pc must not be 0.
//
//go:nosplit
func (f simFrame) caller() simFrame {
	pc := f.pc
	cached := &simFrameSizes[pc*0x9e3779b97f4a7c15>>(64-simFrameSizeBits)]
	if cached.pc != pc {
		// The lookup has a random cache, so it must not be able to grow the goroutine's stack.
		systemstack(func() { cached.size = simFrameSize(pc) })
		cached.pc = pc
	}
	sp := f.sp + uintptr(cached.size) + goarch.PtrSize
	if cached.size < 0 || sp > f.top {
		return simFrame{}
	}
	return simFrame{pc: *(*uintptr)(unsafe.Pointer(sp - goarch.PtrSize)), sp: sp, top: f.top}
}
