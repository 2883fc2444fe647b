package wal

import (
	"encoding/binary"
	"hash/crc32"
)

// header is stored at the start of each segment.
type header struct {
	// number is the segment number, counting from 1.
	number uint64
	// first is the sequence number of the segment's first record.
	first uint64
	// oldest is the oldest segment that was needed when this one was created.
	oldest uint64
}

// headerBytes is the space reserved for a header. It fits in one sector, so it is written
// atomically.
const headerBytes = 64

var magic = [8]byte{'t', 'u', 'r', 'n', 'l', 'o', 'g', '1'}

// encode writes h to the start of b: the magic, the three fields (8 bytes each, little-endian), and
// a CRC-32C of those 32 bytes.
func (h header) encode(b []byte) {
	copy(b, magic[:])
	binary.LittleEndian.PutUint64(b[8:], h.number)
	binary.LittleEndian.PutUint64(b[16:], h.first)
	binary.LittleEndian.PutUint64(b[24:], h.oldest)
	binary.LittleEndian.PutUint32(b[32:], crc32.Checksum(b[:32], castagnoli))
}

// decodeHeader decodes the header at the start of b and reports whether it is valid.
func decodeHeader(b []byte) (h header, ok bool) {
	if len(b) < headerBytes || [8]byte(b) != magic {
		return h, false
	}
	if crc32.Checksum(b[:32], castagnoli) != binary.LittleEndian.Uint32(b[32:]) {
		return h, false
	}
	h.number = binary.LittleEndian.Uint64(b[8:])
	h.first = binary.LittleEndian.Uint64(b[16:])
	h.oldest = binary.LittleEndian.Uint64(b[24:])
	return h, h.number > 0 && h.first > 0 && h.oldest > 0 && h.oldest <= h.number
}
