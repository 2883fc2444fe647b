package engine

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"math"
)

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
