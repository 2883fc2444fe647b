package engine

import (
	"cmp"
	"slices"

	"ordeal/internal/engine/wal"
)

// entry says where a Raft entry lies in the log of turns.
type entry struct {
	index          uint64
	at             wal.Place
	size, checksum uint32
}

// bytes is what the log holds for an entry.
func (e entry) bytes() int64 { return opPutBytes + int64(e.size) }

// entries knows all Raft entries. Their bytes stay in the log: who needs an entry again soon keeps it himself.
type entries struct {
	// of holds those of each region in the order of their indexes. regions are its keys, in order.
	of      map[uint64][]entry
	regions []uint64
	// live is how many bytes of each segment of the log are entries that are still there.
	live map[uint32]int64
	// readers counts who reads from slices of this map; they must not change meanwhile.
	readers int
}

func newEntries() *entries {
	return &entries{of: map[uint64][]entry{}, live: map[uint32]int64{}}
}

// apply does what ops say, which lie in the log at a place.
func (es *entries) apply(ops []byte, at wal.Place) {
	for next := 0; next < len(ops); {
		var op entryOp
		op, next = nextOp(ops, next)
		if !op.put {
			es.remove(op.from, op.to)
			continue
		}
		es.put(op.from.region, entry{
			index: op.from.index, at: wal.Place{Segment: at.Segment, Offset: at.Offset + uint32(op.offset)},
			size: uint32(len(op.value)), checksum: op.checksum,
		})
	}
}

func (es *entries) put(region uint64, e entry) {
	all := es.of[region]
	es.live[e.at.Segment] += e.bytes()
	i := len(all)
	if i > 0 && all[i-1].index >= e.index {
		i = search(all, e.index)
	}
	switch {
	case i == len(all):
		if i == 0 {
			at, _ := slices.BinarySearch(es.regions, region)
			es.regions = slices.Insert(es.regions, at, region)
		}
		all = append(all, e)
	case all[i].index == e.index:
		es.gone(all[i : i+1])
		if es.readers > 0 {
			all = slices.Clone(all)
		}
		all[i] = e
	default:
		all = slices.Insert(slices.Clone(all), i, e)
	}
	es.of[region] = all
}

// search returns the place of the first entry with an index, or a higher one.
func search(all []entry, index uint64) int {
	i, _ := slices.BinarySearchFunc(all, index, func(e entry, index uint64) int { return cmp.Compare(e.index, index) })
	return i
}

// gone subtracts entries from what is live.
func (es *entries) gone(dropped []entry) {
	for _, e := range dropped {
		es.live[e.at.Segment] -= e.bytes()
		if es.live[e.at.Segment] == 0 {
			delete(es.live, e.at.Segment)
		}
	}
}

// remove removes the entries in [from, to).
func (es *entries) remove(from, to position) {
	for _, r := range es.within(from, to) {
		es.gone(r.entries)
		all := es.of[r.region]
		i := search(all, r.entries[0].index)
		before, behind := all[:i:i], all[i+len(r.entries):]
		switch {
		case len(before)+len(behind) == 0:
			delete(es.of, r.region)
			at, _ := slices.BinarySearch(es.regions, r.region)
			es.regions = slices.Delete(es.regions, at, at+1)
			continue
		case len(behind) == 0:
			es.of[r.region] = before
		case len(before) == 0 && len(behind) > len(r.entries):
			es.of[r.region] = behind // a copy would cost more than the memory is worth
		default:
			es.of[r.region] = append(before, behind...)
		}
	}
}

// run is a part of a region's entries.
type run struct {
	region  uint64
	entries []entry
}

// within returns the entries in [from, to), without empty runs.
func (es *entries) within(from, to position) (found []run) {
	i, _ := slices.BinarySearch(es.regions, from.region)
	for ; i < len(es.regions) && es.regions[i] <= to.region; i++ {
		region := es.regions[i]
		all := es.of[region]
		if region == to.region {
			all = all[:search(all, to.index)]
		}
		if region == from.region {
			all = all[min(search(all, from.index), len(all)):]
		}
		if len(all) > 0 {
			found = append(found, run{region, all})
		}
	}
	return found
}
