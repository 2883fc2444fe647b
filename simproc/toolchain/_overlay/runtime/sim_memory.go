package runtime

import "unsafe"

// simCollect runs the garbage collector at a deterministic point if the heap has grown.
func simCollect() {
	percent, heapMin := uint64(100), uint64(simHeapMin)
	if 0 <= simGCPercent && simGCPercent < 100 {
		percent, heapMin = uint64(simGCPercent), defaultHeapMinimum
	}
	growth := min(simLive*percent/100, simGrowthMin+2*gcController.lastHeapScan)
	if gcController.heapLive.Load() < max(simLive+growth, heapMin) {
		return
	}
	GC()
	for range 10 {
		Gosched() // let finalizers and cleanups run first
	}
	synctestWait()
	simLive = gcController.heapLive.Load()
}

// simJoin moves a goroutine of the runtime into the bubble, while it runs a finalizer or a cleanup. From
// outside, the use of any of the program's channels would be fatal.
func simJoin() {
	if gp := getg(); simBubble != nil {
		gp.bubble, gp.simIsGuest = simBubble, true
		simBubble.changegstatus(gp, _Gdead, _Grunning)
	}
}

// simLeave undoes simJoin.
func simLeave() {
	if gp := getg(); gp.simIsGuest {
		gp.bubble, gp.simIsGuest = nil, false
		simBubble.changegstatus(gp, _Grunning, _Gdead)
	}
}

// simHeapMin is the size below which the heap is not collected, unless the program has asked for frequent
// collections. With Go's 4 MiB, they took 7% of the time of a run of a small server.
const simHeapMin = 16 << 20

// simGrowthMin is the garbage that a large heap may have in addition to twice its data with pointers. Gigabytes
// of untouched arenas cost a collection nothing, and must not justify gigabytes of garbage.
const simGrowthMin = 128 << 20

// simForcedHeapMin is the size below which the heap is collected only between turns.
const simForcedHeapMin = 2 << 30

// simForcedHeap returns the size at which an allocation starts a collection without waiting for the
// end of the turn. It follows the live heap, or a program with more live data would only collect.
func simForcedHeap() uint64 { return max(simForcedHeapMin, 3*gcController.heapMarked) }

// simLive is the size of the live heap after the last collection, in bytes.
var simLive uint64

// A program's settings of the collector must not reach the runtime, which would then start collections in
// the middle of an allocation, and let other goroutines run even if that allocation is the overlay's. They
// are only recorded. A percentage below the default makes simCollect collect earlier.
var (
	simGCPercent   int32 = 100
	simMemoryLimit int64 = 1<<63 - 1
)

// simSetGCPercent implements debug.SetGCPercent.
func simSetGCPercent(percent int32) (previous int32) {
	previous = simGCPercent
	simGCPercent = max(percent, -1)
	return previous
}

// simSetMemoryLimit implements debug.SetMemoryLimit. A negative limit only returns the current one.
func simSetMemoryLimit(limit int64) (previous int64) {
	previous = simMemoryLimit
	if limit >= 0 {
		simMemoryLimit = limit
	}
	return previous
}

// simArenaMin is the size from which on an allocation is probably an arena.
const simArenaMin = 16 << 20

// simRelease zeroes a huge allocation by returning its pages to the kernel, and reports whether it
// did. Storage engines allocate arenas of which they touch little. The runtime clears such an arena,
// and thereby makes all of it resident, only if it reuses freed memory. That is more likely here,
// because simCollect frees memory at other times than the concurrent collector would.
func simRelease(x unsafe.Pointer, size uintptr) bool {
	wholePages := (uintptr(x)|size)%physPageSize == 0
	return size >= simArenaMin && wholePages && madvise(x, size, _MADV_DONTNEED) == 0
}
