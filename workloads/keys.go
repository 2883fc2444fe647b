package workloads

import (
	"slices"

	"ordeal/checker"
	"ordeal/internal/xslices"
	"ordeal/workloads/internal/groups"
	"ordeal/workloads/internal/keyspace"
	"ordeal/world"
)

// hotBuckets returns the buckets of the first generation of every slot.
func hotBuckets(k Knobs) []int {
	var buckets []int
	for slot := range k.HotKeys {
		buckets = append(buckets, keyspace.GridFor(k.Regions).SlotBucket(slot, k.HotKeys, 0))
	}
	return buckets
}

// RegionsMax is the maximum number of regions that the keys can be split into.
const RegionsMax = keyspace.RegionsMax

// SplitKeys returns the n-1 boundaries that split the keys of all workloads into n regions of
// similar size. It panics unless n is between 1 and RegionsMax.
func SplitKeys(n int) [][]byte {
	keyOf := func(bucket int) []byte { return []byte(keyspace.GridFor(n).Key(bucket, "")) }
	return xslices.Map(keyspace.Boundaries(n), keyOf)
}

// KeyRange returns the range that holds all keys of the key-value workloads, unless they have hash tags.
func KeyRange() world.KeyRange { return keyspace.All() }

// Share returns the keys assigned to client id when keys are distributed round-robin among clients.
func Share(keys []string, id, clients int) []string {
	var owned []string
	for i := id; i < len(keys); i += clients {
		owned = append(owned, keys[i])
	}
	return owned
}

// KeySet holds all state that the clients of a run share: the keys that they have used, and what
// each workload must remember across its clients. It is not safe for concurrent use, and need not
// be, because clients run in procs that take turns.
//
// Its maps are used only for lookups. Iterating over one would expose Go's random map order and make
// runs nondeterministic.
type KeySet struct {
	// slots holds the generation of each hot key or window. It grows on first use.
	slots []slot
	// retired holds the keys that no client chooses for new writes, oldest first.
	retired []string
	// used holds all keys that were ever used, in order of first use.
	used []string
	// seen holds the same keys as a set.
	seen map[string]struct{}
	// sorted holds a prefix of used, in ascending order.
	sorted []string
	// isAfterLoss is set if the clients continue a history whose data may have been lost.
	isAfterLoss bool

	// Any workload may use these fields.

	spots      spotRun
	records    recordRun
	finalReads finalReadRun
	// largeBytes is the total size of the values that Knobs.LargeValueMax has caused.
	largeBytes int64
	// probeValues counts the values that probes have written.
	probeValues int

	// Each of these fields belongs to one workload, whose file declares its type.

	batch    batchRun
	pipeline pipelineRun
	queue    queueRun
	stream   streamRun
	// feed is nil until the watch workload has been set up, or a script plays.
	feed *feedRun
	// revisions is nil until a client of the revisions workload starts.
	revisions *revisionRun
}

// Batches returns the number of reads that checked the atomicity of a group of keys.
func (s *KeySet) Batches() uint64 { return s.batch.checkedReads }

// PartialReads returns the number of multi-key reads that were served in parts.
func (s *KeySet) PartialReads() uint64 { return s.records.partialReads }

// slot holds one hot key or group of keys, which changes with each generation.
type slot struct {
	generation int
	// ops counts the operations of this generation toward its retirement.
	ops int
}

// NewKeySet returns an empty KeySet.
func NewKeySet() *KeySet {
	return &KeySet{
		seen:     map[string]struct{}{},
		spots:    spotRun{writes: map[string]int{}, states: map[string]keyState{}},
		batch:    batchRun{trackers: map[string]*groups.Tracker{}},
		pipeline: pipelineRun{precedes: map[string]*checker.Op{}},
		queue:    queueRun{outstanding: map[string]map[string]bool{}},
		stream:   streamRun{acked: map[string]int64{}},
	}
}

// AfterLoss returns the keys for clients that continue a history although its data may have been
// lost. They only follow their Attention, and use no key that s has.
func (s *KeySet) AfterLoss() *KeySet {
	fresh := NewKeySet()
	fresh.isAfterLoss = true
	fresh.spots.firstNumber = s.spots.firstNumber + len(s.used)
	return fresh
}

// Used returns all keys that were ever used, in order of first use. The caller must not modify the
// result.
func (s *KeySet) Used() []string { return s.used }

// Has reports whether a key is among those that Used returns.
func (s *KeySet) Has(key string) bool {
	_, isUsed := s.seen[key]
	return isUsed
}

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

// within returns the used keys of a spot. The result is valid until the client blocks.
func (s *KeySet) within(at Spot) []string {
	if at.Holds != nil {
		return xslices.Filter(s.used[max(0, len(s.used)-hashedKeysMax):], at.Holds)
	}
	all := s.ordered()
	from, _ := slices.BinarySearch(all, at.Keys.Start)
	all = all[from:]
	if at.Keys.End != "" {
		to, _ := slices.BinarySearch(all, at.Keys.End)
		all = all[:to]
	}
	return all
}

// ordered returns the used keys in ascending order. The result is valid until the client blocks.
func (s *KeySet) ordered() []string {
	for _, key := range s.used[len(s.sorted):] {
		i, _ := slices.BinarySearch(s.sorted, key)
		s.sorted = slices.Insert(s.sorted, i, key)
	}
	return s.sorted
}

// neighborOf returns the used key that lies distance positions after key, or before it if distance is
// negative. At either end of the keys, it returns the first or the last one, or key if there is none.
func (s *KeySet) neighborOf(key string, distance int) string {
	all := s.ordered()
	if len(all) == 0 {
		return key
	}
	i, _ := slices.BinarySearch(all, key)
	return all[min(max(i+distance, 0), len(all)-1)]
}
