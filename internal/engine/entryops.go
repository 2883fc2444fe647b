package engine

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"math"
)

// Raft entries are not kept in Pebble but in the log of turns, and a batch collects what is done to them apart from all
// else. An operation is its kind, then, in little endian,
//
//	put      region (8 bytes), index (8), size (4), checksum (4), and the entry
//	remove   the first position (8, 8) and the one behind the last (8, 8)
const (
	opPut    = 1
	opRemove = 2

	opPutBytes    = 1 + 8 + 8 + 4 + 4
	opRemoveBytes = 1 + 4*8
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// position is a place among the entries of all regions, which are sorted like their keys.
type position struct{ region, index uint64 }

// positionsEnd is behind all entries. No entry can be there.
var positionsEnd = position{region: math.MaxUint64, index: math.MaxUint64}

func (p position) less(o position) bool {
	return p.region < o.region || p.region == o.region && p.index < o.index
}

// next is the position behind p.
func (p position) next() position {
	switch {
	case p.index < math.MaxUint64:
		return position{p.region, p.index + 1}
	case p.region < math.MaxUint64:
		return position{p.region + 1, 0}
	}
	return positionsEnd
}

// positionOf is the first position whose key is not below a key.
func positionOf(key []byte) position {
	switch {
	case len(key) == 0 || key[0] < spaceRaft:
		return position{}
	case key[0] > spaceRaft:
		return positionsEnd
	}
	var padded [raftLogKeyLen]byte
	copy(padded[:], key)
	p := position{region: binary.BigEndian.Uint64(padded[1:]), index: binary.BigEndian.Uint64(padded[raftKeyLen:])}
	switch kind := padded[raftKeyLen-1]; {
	case kind < raftLog:
		return position{region: p.region}
	case kind > raftLog:
		return position{region: p.region, index: math.MaxUint64}.next()
	case len(key) > raftLogKeyLen:
		return p.next()
	}
	return p
}

// onlyEntries says whether nothing but entries of one region can have keys in [start, end).
func onlyEntries(start, end []byte) bool {
	return len(start) >= raftKeyLen && len(end) >= raftKeyLen && start[0] == spaceRaft && start[raftKeyLen-1] == raftLog &&
		bytes.Equal(start[:raftKeyLen], end[:raftKeyLen])
}

// appendPut appends the operation that sets an entry.
func appendPut(ops []byte, at position, value []byte) []byte {
	if at == positionsEnd {
		panic(fmt.Sprintf("engine: region %d can't have an entry %d", at.region, at.index))
	}
	ops = append(ops, opPut)
	ops = binary.LittleEndian.AppendUint64(ops, at.region)
	ops = binary.LittleEndian.AppendUint64(ops, at.index)
	ops = binary.LittleEndian.AppendUint32(ops, uint32(len(value)))
	ops = binary.LittleEndian.AppendUint32(ops, crc32.Checksum(value, castagnoli))
	return append(ops, value...)
}

func appendRemove(ops []byte, from, to position) []byte {
	ops = append(ops, opRemove)
	for _, n := range []uint64{from.region, from.index, to.region, to.index} {
		ops = binary.LittleEndian.AppendUint64(ops, n)
	}
	return ops
}

// entryOp is an operation. Of a put, value lies at offset.
type entryOp struct {
	from, to position
	put      bool
	offset   int
	checksum uint32
	value    []byte
}

// nextOp takes the operation at an offset of ops, and returns where the next one is. It panics if there is none: a
// checksum says that ops are what was written.
func nextOp(ops []byte, at int) (op entryOp, next int) {
	b := ops[at:]
	number := func(i int) uint64 { return binary.LittleEndian.Uint64(b[i:]) }
	op.from = position{number(1), number(9)}
	if b[0] == opRemove {
		op.to = position{number(17), number(25)}
		return op, at + opRemoveBytes
	}
	size := int(binary.LittleEndian.Uint32(b[17:]))
	op.put, op.checksum, op.offset = true, binary.LittleEndian.Uint32(b[21:]), at+opPutBytes
	op.value = b[opPutBytes : opPutBytes+size]
	return op, at + opPutBytes + size
}
