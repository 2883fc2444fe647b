package workloads

import (
	"fmt"

	"ordeal/checker"
)

// grid is the number of buckets in the key space. Every key starts with its bucket number in
// fixed-width hexadecimal, so keys sort by bucket. There are two digits (k00 to kff) for up to 256
// regions and four beyond that, so that each region has buckets of its own.
type grid int

const (
	coarseGrid grid = 1 << 8
	fineGrid   grid = 1 << 16
	// RegionsMax is the maximum number of regions that the keys can be split into. It is a quarter
	// of the buckets in the fine grid, so that the bucket just below a boundary always belongs to
	// the region just below that boundary.
	RegionsMax = 1 << 14
)

// gridFor returns the grid for the given number of regions.
func gridFor(regions int) grid {
	if regions <= int(coarseGrid) {
		return coarseGrid
	}
	return fineGrid
}

// key returns the prefix of a bucket followed by rest. Bucket numbers wrap around.
func (g grid) key(bucket int, rest string) string {
	digits := 2
	if g == fineGrid {
		digits = 4
	}
	return fmt.Sprintf("k%0*x", digits, bucket%int(g)) + rest
}

// stride returns the distance in buckets between two generations of a key. It is about a seventh of
// the buckets and coprime to their number, so that generations visit every bucket.
func (g grid) stride() int {
	const coarseStride = 37
	if g == coarseGrid {
		return coarseStride
	}
	// The number of buckets is a power of two, so any odd stride is coprime to it.
	return coarseStride*int(fineGrid/coarseGrid) + 1
}

// slotBucket returns the bucket of a slot's generation. The slots stay evenly spread.
func (g grid) slotBucket(slot, slots, generation int) int {
	return slot*int(g)/slots + generation*g.stride()
}

// hotBuckets returns the buckets of the first generation of every slot.
func hotBuckets(k Knobs) []int {
	var buckets []int
	for slot := range k.HotKeys {
		buckets = append(buckets, gridFor(k.Regions).slotBucket(slot, k.HotKeys, 0))
	}
	return buckets
}

// SplitKeys returns the n-1 boundaries that split the keys of all workloads into n regions of
// similar size. It panics unless n is between 1 and RegionsMax.
func SplitKeys(n int) [][]byte {
	var keys [][]byte
	for _, bucket := range boundaries(n) {
		keys = append(keys, []byte(gridFor(n).key(bucket, "")))
	}
	return keys
}

// boundaries returns the first bucket of each of n regions, except the first region.
func boundaries(n int) []int {
	if n < 1 || n > RegionsMax {
		panic(fmt.Sprintf("workloads: cannot split keys into %d regions: want 1 to %d", n, RegionsMax))
	}
	var buckets []int
	for i := 1; i < n; i++ {
		buckets = append(buckets, i*int(gridFor(n))/n)
	}
	return buckets
}

// splitMix64 is a deterministic 64-bit hash, the output function of SplitMix64.
func splitMix64(x uint64) uint64 {
	x += 0x9e3779b97f4a7c15
	x = (x ^ (x >> 30)) * 0xbf58476d1ce4e5b9
	x = (x ^ (x >> 27)) * 0x94d049bb133111eb
	return x ^ (x >> 31)
}

// KeySet holds the key state that the clients of a run share: the hot keys, the retired keys and
// all keys ever used. It is not safe for concurrent use. In a simulation only one client runs at a
// time, so all clients share one KeySet. In the real world each client has its own. Clients of
// similar speed still contend for the same keys, because key names depend only on the workload,
// slot and generation.
type KeySet struct {
	// slots holds the generation of each hot key or window. It grows on first use.
	slots []slot
	// retired holds the keys that no client chooses for new writes, oldest first.
	retired []string
	// used holds the result of Used.
	used []string
	// seen holds the same keys as a set. Like all maps below, it is used only for lookups.
	// Iterating over it would expose Go's random map order and make runs nondeterministic.
	seen map[string]struct{}
	// groups holds the tracker of each group of the batch workload, by prefix.
	groups map[string]*atomicityTracker
	// acked has the highest acknowledged offset of each stream, or revision of each watched key.
	acked map[string]int64
	// feed is the shared state of the watch workload.
	feed *feedRun
	// outstanding has the undelivered or unacknowledged messages of each queue.
	outstanding map[string]map[string]bool
	// precedes maps an element that a pipeline has appended to the previous append of that pipeline
	// to the same list, if both were acknowledged.
	precedes map[string]*checker.Op
	// reportedDisorder is set once a pipeline was reported for the order of its commands.
	reportedDisorder bool
	// reportedStall is set once a consumer was reported for not making progress.
	reportedStall bool
	// revisions is nil until a client of the revisions workload starts.
	revisions *revisionRun
	// largeBytes is the total size of the values that Knobs.LargeValueMax has caused.
	largeBytes int64
	// batches counts the atomicity checks of groups.
	batches uint64
	// partialReads counts the multi-key reads that were served in parts.
	partialReads uint64
	// reportedReadSkew is set once such a read was reported for observing two states of one region.
	reportedReadSkew bool
	// reportedRejectedDelete is set once a deletion was reported for taking effect despite being
	// rejected.
	reportedRejectedDelete bool
}

// Batches returns the number of reads that checked the atomicity of a group of keys.
func (s *KeySet) Batches() uint64 { return s.batches }

// PartialReads returns the number of multi-key reads that were served in parts.
func (s *KeySet) PartialReads() uint64 { return s.partialReads }

// slot holds one hot key or group of keys, which changes with each generation.
type slot struct {
	generation int
	// ops counts the operations of this generation toward its retirement.
	ops int
}

// NewKeySet returns an empty KeySet.
func NewKeySet() *KeySet {
	return &KeySet{
		seen:        map[string]struct{}{},
		groups:      map[string]*atomicityTracker{},
		acked:       map[string]int64{},
		outstanding: map[string]map[string]bool{},
		precedes:    map[string]*checker.Op{},
	}
}

// Used returns all keys that were ever used, in order of first use. The caller must not modify the
// result.
func (s *KeySet) Used() []string { return s.used }

// use adds a key to the result of Used, unless it is there already.
func (s *KeySet) use(key string) {
	if _, ok := s.seen[key]; !ok {
		s.seen[key] = struct{}{}
		s.used = append(s.used, key)
	}
}

// advance counts an operation on a slot and returns the slot's generation, which advances every
// rotateAfter operations. rotated reports whether this is the generation's first operation. The
// first generations are staggered so that the slots do not all rotate at once.
func (s *KeySet) advance(i, slots, rotateAfter int) (generation int, rotated bool) {
	for len(s.slots) < slots {
		s.slots = append(s.slots, slot{ops: len(s.slots) * rotateAfter / slots})
	}
	sl := &s.slots[i]
	if sl.ops >= rotateAfter {
		rotated = true
		sl.ops = 0
		sl.generation++
	}
	sl.ops++
	return sl.generation, rotated
}

// retire makes keys available to Ctx.getRetired.
func (s *KeySet) retire(keys ...string) { s.retired = append(s.retired, keys...) }
