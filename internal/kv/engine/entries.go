package engine

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"math"
	"slices"

	"ordeal/internal/kv/engine/wal"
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

// Raft entries are stored in the engine's log rather than in Pebble, so a batch encodes the
// operations on them separately. An operation is a kind byte followed by these little-endian fields
// (sizes in bytes):
//
//	put     region (8), index (8), size (4), checksum (4), value
//	remove  start position (8, 8), exclusive end position (8, 8)
const (
	opPut    = 1
	opRemove = 2

	opPutBytes    = 1 + 8 + 8 + 4 + 4
	opRemoveBytes = 1 + 4*8
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// position identifies a Raft entry. Positions sort in the same order as the entries' keys.
type position struct {
	region uint64
	index  uint64
}

// positionsEnd sorts after all entries and is not a valid position for one.
var positionsEnd = position{region: math.MaxUint64, index: math.MaxUint64}

func (p position) less(o position) bool {
	return p.region < o.region || (p.region == o.region && p.index < o.index)
}

// next returns the successor of p.
func (p position) next() position {
	switch {
	case p.index < math.MaxUint64:
		return position{region: p.region, index: p.index + 1}
	case p.region < math.MaxUint64:
		return position{region: p.region + 1}
	}
	return positionsEnd
}

// positionAtOrAfter returns the first position whose key is at least key.
func positionAtOrAfter(key []byte) position {
	switch {
	case len(key) == 0 || key[0] < spaceRaft:
		return position{}
	case key[0] > spaceRaft:
		return positionsEnd
	}

	// Padding a short key with zeros yields the first full-length key at or after it.
	var padded [raftLogKeyLen]byte
	copy(padded[:], key)
	p := position{region: binary.BigEndian.Uint64(padded[1:]), index: binary.BigEndian.Uint64(padded[raftKeyLen:])}
	switch kind := padded[raftKeyLen-1]; {
	case kind < raftLog:
		// The key precedes the region's log.
		return position{region: p.region}
	case kind > raftLog:
		// The key follows the region's log.
		return position{region: p.region, index: math.MaxUint64}.next()
	case len(key) > raftLogKeyLen:
		// The key of entry p is a proper prefix of the key, and thus precedes it.
		return p.next()
	}
	return p
}

// isRaftLogRange reports whether [start, end) can only contain Raft entries of a single region.
func isRaftLogRange(start, end []byte) bool {
	return len(start) >= raftKeyLen && len(end) >= raftKeyLen && start[0] == spaceRaft &&
		start[raftKeyLen-1] == raftLog && bytes.Equal(start[:raftKeyLen], end[:raftKeyLen])
}

// appendPut appends the operation that sets an entry.
func appendPut(ops []byte, at position, value []byte) []byte {
	if at == positionsEnd {
		panic(fmt.Sprintf("engine: invalid entry position: region %d, index %d", at.region, at.index))
	}
	ops = append(ops, opPut)
	ops = binary.LittleEndian.AppendUint64(ops, at.region)
	ops = binary.LittleEndian.AppendUint64(ops, at.index)
	ops = binary.LittleEndian.AppendUint32(ops, uint32(len(value)))
	ops = binary.LittleEndian.AppendUint32(ops, crc32.Checksum(value, castagnoli))
	return append(ops, value...)
}

// appendRemove appends the operation that removes the entries in [from, to).
func appendRemove(ops []byte, from, to position) []byte {
	ops = append(ops, opRemove)
	for _, n := range []uint64{from.region, from.index, to.region, to.index} {
		ops = binary.LittleEndian.AppendUint64(ops, n)
	}
	return ops
}

// entryOp is a decoded operation.
type entryOp struct {
	// from is the entry that a put sets, or the first one that a removal covers.
	from position
	// to is the exclusive end of a removal.
	to position
	// put is set for a put. Only then are the fields below valid.
	put bool
	// offset is the offset of value within the encoded operations.
	offset   int
	checksum uint32
	// value aliases the encoded operations.
	value []byte
}

// nextOp decodes the operation at offset at and returns the offset of the next one. It panics on
// malformed input, which the record's checksum rules out.
func nextOp(ops []byte, at int) (op entryOp, next int) {
	kind := ops[at]
	rest := ops[at+1:]
	op.from, rest = decodePosition(rest)
	if kind == opRemove {
		op.to, _ = decodePosition(rest)
		return op, at + opRemoveBytes
	}

	size := int(binary.LittleEndian.Uint32(rest))
	op.put = true
	op.checksum = binary.LittleEndian.Uint32(rest[4:])
	op.offset = at + opPutBytes
	next = op.offset + size
	op.value = ops[op.offset:next]
	return op, next
}

// decodePosition decodes the position at the start of b, and returns the bytes after it.
func decodePosition(b []byte) (p position, rest []byte) {
	p.region = binary.LittleEndian.Uint64(b)
	p.index = binary.LittleEndian.Uint64(b[8:])
	return p, b[16:]
}
