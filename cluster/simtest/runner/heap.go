package runner

// ballastBytes is a worker's heap ballast. A run allocates about 200 MB of small messages.
const ballastBytes = 128 << 20

// workerSettings are the default environment variables of a worker. The first limits a run to one
// core. The other settings keep memory mapped after a run has freed it, so that the next run can
// reuse it. They cover both Go's heap and glibc's heap, from which Pebble allocates. Reusing the
// memory saves about 10% of the CPU time.
var workerSettings = []string{
	"GOMAXPROCS=1", "GODEBUG=madvdontneed=0",
	"GLIBC_TUNABLES=glibc.malloc.hugetlb=1:glibc.malloc.arena_max=1:" +
		"glibc.malloc.mmap_threshold=33554432:glibc.malloc.trim_threshold=268435456",
}
