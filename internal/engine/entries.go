package engine

import (
	"cmp"
	"slices"

	"ordeal/internal/engine/wal"
)

// entry locates a Raft entry in the engine's log.
type entry struct {
	index uint64
	// at is the address of the entry's value.
	at wal.Addr
	// size is the length of the value in bytes.
	size uint32
	// checksum is the CRC-32C of the value. A read cannot use the record's checksum, which covers
	// the whole commit.
	checksum uint32
}

// bytes returns the space that the entry occupies in the log.
func (e entry) bytes() int64 { return opPutBytes + int64(e.size) }

// entries is the in-memory index of all Raft entries. The values stay in the log, and callers do
// their own caching.
type entries struct {
	// byRegion holds each region's entries, sorted by index. No slice is empty.
	byRegion map[uint64][]entry
	// regions holds the keys of that map, sorted.
	regions []uint64
	// liveBytes maps each log segment to the total size of its live entries.
	liveBytes map[uint32]int64
	// readers is the number of iterators that hold a region's slice of entries. While it is
	// nonzero, those slices must not be modified in place.
	readers int
}

func newEntries() *entries {
	return &entries{byRegion: map[uint64][]entry{}, liveBytes: map[uint32]int64{}}
}

// apply updates the index with ops, which are stored in the log at the given address.
func (es *entries) apply(ops []byte, at wal.Addr) {
	for next := 0; next < len(ops); {
		var op entryOp
		op, next = nextOp(ops, next)
		if !op.put {
			es.remove(op.from, op.to)
			continue
		}
		es.put(op.from.region, entry{
			index:    op.from.index,
			at:       wal.Addr{Segment: at.Segment, Offset: at.Offset + uint32(op.offset)},
			size:     uint32(len(op.value)),
			checksum: op.checksum,
		})
	}
}

// put adds an entry to the index, or replaces the one with the same index. The usual case is an
// append to the region's log, which needs neither a search nor a copy.
func (es *entries) put(region uint64, e entry) {
	all := es.byRegion[region]
	es.liveBytes[e.at.Segment] += e.bytes()
	i := len(all)
	if i > 0 && all[i-1].index >= e.index {
		i = searchEntries(all, e.index)
	}
	switch {
	case i == len(all):
		if i == 0 {
			at, _ := slices.BinarySearch(es.regions, region)
			es.regions = slices.Insert(es.regions, at, region)
		}
		all = append(all, e)
	case all[i].index == e.index:
		es.untrack(all[i : i+1])
		if es.readers > 0 {
			all = slices.Clone(all)
		}
		all[i] = e
	default:
		// Insert shifts entries in place, which a reader must not see.
		all = slices.Insert(slices.Clone(all), i, e)
	}
	es.byRegion[region] = all
}

// searchEntries returns the position of the first entry whose index is at least index.
func searchEntries(all []entry, index uint64) int {
	i, _ := slices.BinarySearchFunc(all, index, func(e entry, index uint64) int { return cmp.Compare(e.index, index) })
	return i
}

// find returns the entry at a position, and whether it exists.
func (es *entries) find(at position) (entry, bool) {
	all := es.byRegion[at.region]
	if i := searchEntries(all, at.index); i < len(all) && all[i].index == at.index {
		return all[i], true
	}
	return entry{}, false
}

// untrack subtracts the dropped entries from the live sizes.
func (es *entries) untrack(dropped []entry) {
	for _, e := range dropped {
		es.liveBytes[e.at.Segment] -= e.bytes()
		if es.liveBytes[e.at.Segment] == 0 {
			delete(es.liveBytes, e.at.Segment)
		}
	}
}

// remove removes the entries in [from, to).
func (es *entries) remove(from, to position) {
	for _, r := range es.runsInRange(from, to) {
		es.untrack(r.entries)
		all := es.byRegion[r.region]
		i := searchEntries(all, r.entries[0].index)
		// before has no spare capacity, so a later append cannot overwrite entries that a reader
		// holds.
		before := all[:i:i]
		after := all[i+len(r.entries):]
		switch {
		case len(before)+len(after) == 0:
			delete(es.byRegion, r.region)
			at, _ := slices.BinarySearch(es.regions, r.region)
			es.regions = slices.Delete(es.regions, at, at+1)
			continue
		case len(after) == 0:
			es.byRegion[r.region] = before
		case len(before) == 0 && len(after) > len(r.entries):
			es.byRegion[r.region] = after // not worth a copy to free the prefix
		default:
			es.byRegion[r.region] = append(before, after...)
		}
	}
}

// entryRun is a contiguous slice of one region's entries.
type entryRun struct {
	region  uint64
	entries []entry
}

// runsInRange returns the entries in [from, to), without empty runs.
func (es *entries) runsInRange(from, to position) (found []entryRun) {
	i, _ := slices.BinarySearch(es.regions, from.region)
	for ; i < len(es.regions) && es.regions[i] <= to.region; i++ {
		region := es.regions[i]
		all := es.byRegion[region]
		if region == to.region {
			all = all[:searchEntries(all, to.index)]
		}
		if region == from.region {
			all = all[searchEntries(all, from.index):]
		}
		if len(all) > 0 {
			found = append(found, entryRun{region: region, entries: all})
		}
	}
	return found
}
