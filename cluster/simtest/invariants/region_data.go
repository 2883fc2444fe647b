package invariants

import (
	"fmt"
	"maps"
	"slices"

	"github.com/cespare/xxhash/v2"

	"ordeal/cluster/internal/names"
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/phrase"
	"ordeal/system/mvcc"
	"ordeal/world"
)

// A store that recovers from a crash replays entries, which may repair its data before any
// comparison sees the damage. This file therefore tracks each region's data entry by entry, as
// reported by the first store to apply each entry. The data that a store finds at startup must
// match the tracked data at the store's applied index. So must the data of a running store,
// whatever splits, merges, snapshots, compactions and deletions of other peers it has performed.

var checkRecovered = newCheck("recovered data differs from the applied index",
	"The data on a store's disk matches its applied index before the store replays any entry.")

var checkSnapshot = newCheck("snapshot differs from its applied index",
	"A snapshot contains exactly the data that its region held at the snapshot's index.")

var checkLiveData = newCheck("data changed without a write",
	"A replica's data changes only by applying the writes in its log, never by background work.")

// pair is a tracked key-value pair. Its value is kept only if it is a record of package mvcc.
type pair struct {
	// hash is the result of hashPair.
	hash uint64
	// size is the length of the key and the value, in bytes.
	size int
	// value is empty unless the pair is such a record.
	value string
}

// regionData is a region's data as of the latest entry that any store has applied.
type regionData struct {
	// keys is the region's newest range.
	keys keyRange
	// version is the version of that range, or 0 if no range is known yet.
	version uint64
	// applied is the index of the latest applied entry, or 0 if there is none yet.
	applied uint64
	// sum is the sum of the hashes of all pairs, so that a write can update it in constant time.
	sum uint64
	// initial is the region's initial data, at the index before its first entry.
	initial checksumAtIndex
	// lost is true if entries were missed, so that the data is no longer known.
	lost bool
	// effects counts the recorded writes and deletions of the latest entry.
	effects int
	// deleted holds the pairs that the entry has deleted.
	deleted map[string]pair
}

// checksumAtIndex is the checksum of a region's data at an index.
type checksumAtIndex struct {
	index uint64
	sum   uint64
}

// hashPair hashes a key-value pair. Two different sets of pairs have different sums of hashes, even
// if the sets differ only by values swapped between keys.
func hashPair(key, value []byte) uint64 { return xxhash.Sum64(key) * (xxhash.Sum64(value) | 1) }

// watchRegionData replays the writes and deletions of applied entries on Observer.pairs, and
// compares the result with each copy of a region's data that a store publishes. All regions share
// those pairs, so a split or merge moves nothing and only recomputes a checksum.
func watchRegionData(ob *Observer) {
	event.On(&ob.Started, func(e event.Started) { ob.recordKeyRange(e.Store, e.Region) })
	event.On(&ob.RegionChanged, func(e event.RegionChanged) { ob.recordKeyRange(e.Store, e.Region) })
	event.On(&ob.Applied, func(e event.Applied) {
		ob.region(e.Region).advanceData(ob.peer(e.Store, e.Region), e.Index)
	})
	event.On(&ob.Wrote, ob.onWrote)
	event.On(&ob.Deleted, ob.onDeleted)
	event.On(&ob.Recovered, ob.compareData(checkRecovered, "%s restarted with %s at applied index %d"))
	event.On(&ob.DataInspected, ob.compareData(checkLiveData, "%s has %s at applied index %d"))
	event.On(&ob.SnapshotBuilt, ob.compareData(checkSnapshot, "%s built a snapshot of %s at index %d"))
	event.On(&ob.SnapshotDataApplied, ob.compareData(checkSnapshot, "%s applied a snapshot of %s at index %d"))
}

// compareData returns a subscriber that compares pairs with their region's data at the same index,
// if that is known. It ignores read errors, because the store itself must detect corrupt blocks.
// format takes the store, the region and the index.
func (ob *Observer) compareData(c *check, format string) func(event.Data) {
	return func(e event.Data) {
		want, known := ob.region(e.Region).checksumAt(e.Index)
		if !known {
			return
		}
		var sum uint64 // independent of the order of the pairs
		err := e.Pairs(func(key, value []byte) { sum += hashPair(key, value) })
		if err != nil {
			return
		}
		ob.countCheck(c)
		if sum != want {
			ob.fail(c,
				untimedEvent(format, phrase.Store(e.Store), phrase.Region(e.Region), e.Index),
				ob.eventNow("the data differs from the result of the log up to that index: %s",
					ob.describeDifference(e, sum, want)))
		}
	}
}

// recordKeyRange records the key range of a store's peer. A removed peer follows the log for a
// while but writes nothing.
func (ob *Observer) recordKeyRange(store world.NodeID, desc *metapb.Region) {
	r := ob.region(desc.GetId())
	version := desc.GetRegionEpoch().GetVersion()
	member := region.FindPeer(desc, uint64(store)) != nil
	ob.peer(store, desc.GetId()).removed = !member
	if !member || version <= r.data.version || r.merge.target != 0 {
		return
	}
	if keys := keysOf(desc); r.data.version == 0 || r.data.keys != keys {
		r.data.keys = keys
		_, r.data.sum = ob.pairsIn(keys)
	}
	r.data.version = version
}

// pairsIn returns the keys in a range, and the checksum of their current pairs.
func (ob *Observer) pairsIn(keys keyRange) (found []string, sum uint64) {
	ob.pairs.Ascend(keys.start, func(key string, p pair) bool {
		if keys.end != "" && key >= keys.end {
			return false
		}
		found = append(found, key)
		sum += p.hash
		return true
	})
	return found, sum
}

// tracksDataAt reports whether the current pairs in a region's range are its data at index. They
// are not if any store has applied later writes.
func (ob *Observer) tracksDataAt(r *metapb.Region, index uint64) bool {
	want, known := ob.region(r.GetId()).checksumAt(index)
	_, sum := ob.pairsIn(keysOf(r))
	return known && sum == want
}

// DataOf returns the size of a region's data at an index, and the number of its keys. If isTxn is set, all
// records of a transactional key count as one. isKnown is false if any store has applied later writes.
func (ob *Observer) DataOf(r *metapb.Region, index uint64, isTxn bool) (bytes, keys uint64, isKnown bool) {
	if !ob.tracksDataAt(r, index) {
		return 0, 0, false
	}
	found, _ := ob.pairsIn(keysOf(r))
	for i, key := range found {
		p, _ := ob.pairs.Get(key)
		bytes += uint64(p.size)
		if isTxn {
			found[i] = key[:len(mvcc.EncodedPrefix([]byte(key)))]
		}
	}
	return bytes, uint64(len(slices.Compact(found))), true
}

// advanceData records that a peer is applying the entry at index. At that point, the region's data
// for the previous index is complete.
func (r *regionModel) advanceData(p *peerState, index uint64) {
	data := &r.data
	p.effects = 0
	switch {
	case p.removed || data.version == 0 || index <= data.applied:
		return
	case data.applied == 0:
		data.initial = checksumAtIndex{index: index - 1, sum: data.sum}
	case index != data.applied+1:
		data.lost = true
	default:
		if s := r.log.slot(data.applied); s != nil {
			s.hasSum = true
			s.sum = data.sum
		}
	}
	data.applied = index
	data.effects = 0
	data.deleted = nil
}

// countEffect counts one effect of a peer's entry at index, and reports whether the peer is the
// first to reach it. Each effect of the latest entry is recorded from the first store that reaches
// it, because any store may crash halfway through the entry.
func (ob *Observer) countEffect(store world.NodeID, region, index uint64) (first bool) {
	data := &ob.region(region).data
	p := ob.peer(store, region)
	p.effects++
	if index != data.applied || p.removed || p.effects <= data.effects {
		return false
	}
	data.effects = p.effects
	return true
}

// onWrote records the write of a pair.
func (ob *Observer) onWrote(e event.Wrote) {
	if first := ob.countEffect(e.Store, e.Region, e.Index); !first {
		return
	}
	written := pair{hash: hashPair(e.Key, e.Value), size: len(e.Key) + len(e.Value)}
	if mvcc.IsRecord(e.Key) {
		written.value = string(e.Value)
	}
	old, _ := ob.pairs.Set(string(e.Key), written) // the hash of an absent pair is 0
	ob.region(e.Region).data.sum += written.hash - old.hash
}

// onDeleted records the deletion of the keys in [e.Start, e.End). An empty end means the end of the
// key space.
func (ob *Observer) onDeleted(e event.Deleted) {
	if first := ob.countEffect(e.Store, e.Region, e.Index); !first {
		return
	}
	data := &ob.region(e.Region).data
	gone, sum := ob.pairsIn(keyRange{start: string(e.Start), end: string(e.End)})
	if data.deleted == nil {
		data.deleted = map[string]pair{}
	}
	for _, key := range gone {
		data.deleted[key], _ = ob.pairs.Delete(key)
	}
	data.sum -= sum
}

// checksumAt returns the checksum of the region's data after the entry at index was applied.
func (r *regionModel) checksumAt(index uint64) (sum uint64, known bool) {
	data := &r.data
	switch {
	case data.version == 0 || data.lost:
		return 0, false
	case data.applied == 0 || index == data.applied:
		return data.sum, true
	case index == data.initial.index:
		return data.initial.sum, true
	}
	if s := r.log.peek(index); s != nil {
		return s.sum, s.hasSum
	}
	return 0, false
}

// describeDifference names a key in which a copy of a region's data is wrong. got is the checksum
// of the copy, and want the expected one.
//
// Only the newest pairs are tracked. If the copy is older, later writes also make keys differ, and
// a key is certainly wrong only if it accounts for the whole difference of the checksums.
func (ob *Observer) describeDifference(e event.Data, got, want uint64) phrase.Text {
	// The hash of an absent pair is 0.
	found := map[string]uint64{}
	keys, newestSum := ob.pairsIn(ob.region(e.Region).data.keys)
	for _, key := range keys {
		found[key] = 0
	}
	checksums := fmt.Sprintf("its hash is %016x, want %016x", got, want)
	if err := e.Pairs(func(key, value []byte) { found[string(key)] = hashPair(key, value) }); err != nil {
		return phrase.Format("%s, and it cannot be read again: %v", checksums, err)
	}

	var differences []phrase.Text
	for _, key := range slices.Sorted(maps.Keys(found)) {
		tracked, _ := ob.pairs.Get(key)
		if found[key] == got-want {
			return describeKey(key, found[key], 0)
		}
		if found[key]-tracked.hash == got-want {
			return describeKey(key, found[key], tracked.hash)
		}
		if found[key] != tracked.hash {
			differences = append(differences, describeKey(key, found[key], tracked.hash))
		}
	}
	if len(differences) == 0 {
		return phrase.Format("%sits pairs are those of a later index or of another region",
			phrase.Detail("%s, and ", checksums))
	}
	first := phrase.Format("%s (differing keys: %d)", differences[0], len(differences))
	if newestSum != want {
		return phrase.Format("%scompared with the region's newest data, %s", phrase.Detail("%s; ", checksums), first)
	}
	return first
}

// describeKey describes a key whose pair has the wrong hash. A hash of 0 stands for an absent pair.
func describeKey(key string, got, want uint64) phrase.Text {
	name := phrase.Format("%s", key).Briefly("%s", names.Key([]byte(key)))
	switch {
	case got == 0:
		return phrase.Format("key %.100q is missing", name)
	case want == 0:
		return phrase.Format("key %.100q should not exist", name)
	}
	return phrase.Format("key %.100q has a wrong value", name)
}
