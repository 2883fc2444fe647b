package wal

import (
	"encoding/binary"
	"hash/crc32"
)

// header is the beginning of a segment.
type header struct {
	// number is that of the segment, first that of its first record.
	number, first uint64
	// oldest is the oldest segment that was needed when this one was begun.
	oldest uint64
}

// headerBytes is room for a header. It fits into one sector, so it is written whole or not at all.
const headerBytes = 64

var magic = [8]byte{'t', 'u', 'r', 'n', 'l', 'o', 'g', '1'}

func (h header) encode(b []byte) {
	copy(b, magic[:])
	binary.LittleEndian.PutUint64(b[8:], h.number)
	binary.LittleEndian.PutUint64(b[16:], h.first)
	binary.LittleEndian.PutUint64(b[24:], h.oldest)
	binary.LittleEndian.PutUint32(b[32:], crc32.Checksum(b[:32], castagnoli))
}

// decodeHeader reports false if b does not begin with a valid header.
func decodeHeader(b []byte) (h header, ok bool) {
	if len(b) < headerBytes || [8]byte(b) != magic || crc32.Checksum(b[:32], castagnoli) != binary.LittleEndian.Uint32(b[32:]) {
		return h, false
	}
	h.number = binary.LittleEndian.Uint64(b[8:])
	h.first = binary.LittleEndian.Uint64(b[16:])
	h.oldest = binary.LittleEndian.Uint64(b[24:])
	return h, h.number > 0 && h.first > 0 && h.oldest > 0 && h.oldest <= h.number
}
