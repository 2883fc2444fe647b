package runner

import "runtime"

const (
	// ballastBytes is the size of the heap ballast, which makes a worker allocate at least this
	// much between collections. A high GOGC would have the same effect, but it would multiply the
	// heap size of the few large runs. Their page faults would then cost more than all collections.
	ballastBytes = 128 << 20
	// hugeHeapBytes is the amount of heap that uses huge pages. It exceeds the needs of a typical
	// run.
	hugeHeapBytes = 512 << 20
)

// workerSettings are the default environment variables of a worker. The first limits a run to one
// core. The other settings keep memory mapped after a run has freed it, so that the next run can
// reuse it. They cover both Go's heap and glibc's heap, from which Pebble allocates. Reusing the
// memory saves about 10% of the CPU time.
var workerSettings = []string{
	"GOMAXPROCS=1", "GODEBUG=madvdontneed=0",
	"GLIBC_TUNABLES=glibc.malloc.hugetlb=1:glibc.malloc.arena_max=1:" +
		"glibc.malloc.mmap_threshold=33554432:glibc.malloc.trim_threshold=268435456",
}

// ballast is never written, so it uses no physical memory.
var ballast []byte

// prepareHeap tunes the heap for runs, each of which allocates about 200 MB of small messages. With
// 4 KiB pages, page faults and TLB misses take about 10% of the run time.
func prepareHeap() {
	runtime.MemProfileRate = 0 // Pebble links the profiler, which otherwise samples allocations
	ballast = make([]byte, ballastBytes)
	runtime.KeepAlive(ballast)
	// The advice applies to the address range, which Go reuses once serve has collected the slice.
	adviseHugePages(make([]byte, hugeHeapBytes))
}
