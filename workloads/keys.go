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
	var keys [][]byte
	for _, bucket := range keyspace.Boundaries(n) {
		keys = append(keys, []byte(keyspace.GridFor(n).Key(bucket, "")))
	}
	return keys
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

// KeySet holds the key state that the clients of a run share: the hot keys, the retired keys and
// all keys ever used. It is not safe for concurrent use, and need not be, because clients run in
// procs that take turns.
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
	// isAfterLoss is set in the result of AfterLoss.
	isAfterLoss bool
	// firstNumber is the number of the first key that the clients invent for a spot.
	firstNumber int
	// sorted holds a prefix of used, in ascending order.
	sorted []string
	// spotWrites counts the writes of each key at the spots of an Attention.
	spotWrites map[string]int
	// spotStates holds the last state in which any client has seen a register at such a spot.
	spotStates map[string]keyState
	// lastWritten is the key of the latest acknowledged write, which was sent at lastWriteSent.
	lastWritten   string
	lastWriteSent world.Time
	// groups holds the tracker of each group of the batch workload, by prefix.
	groups map[string]*groups.Tracker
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
	// probeValues counts the values that probes have written.
	probeValues int
	// lastFinalRead is when a final read of any client has last succeeded, or 0.
	lastFinalRead world.Time
	// directReads records the final reads that nodes have served without a redirect.
	directReads directReads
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
		spotWrites:  map[string]int{},
		spotStates:  map[string]keyState{},
		groups:      map[string]*groups.Tracker{},
		acked:       map[string]int64{},
		outstanding: map[string]map[string]bool{},
		precedes:    map[string]*checker.Op{},
	}
}

// AfterLoss returns the keys for clients that continue a history although its data may have been
// lost. They only follow their Attention, and use no key that s has.
func (s *KeySet) AfterLoss() *KeySet {
	fresh := NewKeySet()
	fresh.isAfterLoss = true
	fresh.firstNumber = s.firstNumber + len(s.used)
	return fresh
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
