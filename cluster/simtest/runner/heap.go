package runner

import "runtime"

const (
	// ballastBytes count as live heap, so that with GOGC=400 a worker collects once in five times as much. The collector
	// then keeps these pages, instead of giving them back after one run and faulting them in for the next.
	ballastBytes = 48 << 20
	// hugeHeapBytes is how much of the heap gets huge pages: more than a usual run needs.
	hugeHeapBytes = 512 << 20
)

// ballast is never written to, so it takes no memory.
var ballast []byte

// prepareHeap suits the heap to runs, each of which allocates some 200 MB of small messages. With pages of 4 KiB a tenth of
// their time goes into page faults and TLB misses.
func prepareHeap() {
	ballast = make([]byte, ballastBytes)
	runtime.KeepAlive(ballast)
	// The advice stays with the addresses, which Go uses again once the slice is collected.
	adviseHugePages(make([]byte, hugeHeapBytes))
	runtime.GC()
}
