package runner

import "runtime"

const (
	// ballastBytes count as live heap, so that a worker allocates at least this much between two
	// collections. A high GOGC would do that too, but would multiply the heap of the few large runs,
	// whose page faults then cost more than all collections.
	ballastBytes = 128 << 20
	// hugeHeapBytes is how much of the heap gets huge pages: more than a usual run needs.
	hugeHeapBytes = 512 << 20
)

// workerSettings are the defaults of a worker's environment. A run uses one core. The other
// settings keep the memory that one run has freed mapped for the next, both in Go's heap and in
// glibc's, from which Pebble allocates. That saves about a tenth of the processor time.
var workerSettings = []string{
	"GOMAXPROCS=1", "GODEBUG=madvdontneed=0",
	"GLIBC_TUNABLES=glibc.malloc.hugetlb=1:glibc.malloc.arena_max=1:" +
		"glibc.malloc.mmap_threshold=33554432:glibc.malloc.trim_threshold=268435456",
}

// ballast is never written to, so it takes no memory.
var ballast []byte

// prepareHeap suits the heap to runs, each of which allocates some 200 MB of small messages. With pages of 4 KiB a tenth of
// their time goes into page faults and TLB misses.
func prepareHeap() {
	runtime.MemProfileRate = 0 // Pebble links the profiler, which otherwise samples allocations
	ballast = make([]byte, ballastBytes)
	runtime.KeepAlive(ballast)
	// The advice stays with the addresses, which Go uses again once the slice is collected.
	adviseHugePages(make([]byte, hugeHeapBytes))
	runtime.GC()
}
