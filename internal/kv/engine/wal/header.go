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

// magic begins every valid header.
var magic = [8]byte{'t', 'u', 'r', 'n', 'l', 'o', 'g', '1'}

// The offsets of a header's little-endian fields, which follow the magic. The checksum is a CRC-32C
// of all bytes before it.
const (
	headerNumberOffset   = 8
	headerFirstOffset    = 16
	headerOldestOffset   = 24
	headerChecksumOffset = 32
)

// encode writes h to the start of b.
func (h header) encode(b []byte) {
	copy(b, magic[:])
	binary.LittleEndian.PutUint64(b[headerNumberOffset:], h.number)
	binary.LittleEndian.PutUint64(b[headerFirstOffset:], h.first)
	binary.LittleEndian.PutUint64(b[headerOldestOffset:], h.oldest)
	binary.LittleEndian.PutUint32(b[headerChecksumOffset:], crc32.Checksum(b[:headerChecksumOffset], castagnoli))
}

// decodeHeader decodes the header at the start of b and reports whether it is valid.
func decodeHeader(b []byte) (h header, ok bool) {
	if len(b) < headerBytes || [8]byte(b) != magic {
		return h, false
	}
	if crc32.Checksum(b[:headerChecksumOffset], castagnoli) != binary.LittleEndian.Uint32(b[headerChecksumOffset:]) {
		return h, false
	}
	h.number = binary.LittleEndian.Uint64(b[headerNumberOffset:])
	h.first = binary.LittleEndian.Uint64(b[headerFirstOffset:])
	h.oldest = binary.LittleEndian.Uint64(b[headerOldestOffset:])
	return h, h.number > 0 && h.first > 0 && h.oldest > 0 && h.oldest <= h.number
}
