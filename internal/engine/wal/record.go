package wal

import (
	"encoding/binary"
	"hash/crc32"
)

// A record is, in little endian: checksum (4 bytes), length of the body (4), its number (8), the number of the last
// record that was known to be durable when it was written (8), and the body.
const recordHeader = 24

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// saltOf is what the checksums of a segment begin with.
func saltOf(segment uint64) uint32 {
	return crc32.Checksum(binary.LittleEndian.AppendUint64(nil, segment), castagnoli)
}

// appendRecord appends a record whose body is parts, one behind the other.
func appendRecord(b []byte, salt uint32, seq, synced uint64, parts [][]byte) []byte {
	start := len(b)
	b = append(b, make([]byte, 8)...)
	b = binary.LittleEndian.AppendUint64(b, seq)
	b = binary.LittleEndian.AppendUint64(b, synced)
	for _, p := range parts {
		b = append(b, p...)
	}
	r := b[start:]
	binary.LittleEndian.PutUint32(r[4:], uint32(len(r)-recordHeader))
	binary.LittleEndian.PutUint32(r, crc32.Update(salt, castagnoli, r[4:]))
	return b
}

// decodeRecord returns the record number seq at the beginning of b; false if there is another one or none.
func decodeRecord(b []byte, salt uint32, seq uint64) (body []byte, synced uint64, ok bool) {
	if len(b) < recordHeader || binary.LittleEndian.Uint64(b[8:]) != seq {
		return nil, 0, false
	}
	length := binary.LittleEndian.Uint32(b[4:])
	if uint64(length) > uint64(len(b)-recordHeader) {
		return nil, 0, false
	}
	r := b[:recordHeader+int(length)]
	if crc32.Update(salt, castagnoli, r[4:]) != binary.LittleEndian.Uint32(r) {
		return nil, 0, false
	}
	return r[recordHeader:], binary.LittleEndian.Uint64(r[16:]), true
}

// aheadMax is how many records may follow one that is not there. It only makes the search faster.
const aheadMax = 1 << 20

// provesSynced says whether b, which has no record number seq at its beginning, has a later one which says that number
// seq was synced.
func provesSynced(b []byte, salt uint32, seq uint64) bool {
	for ; len(b) >= recordHeader; b = b[1:] {
		later := binary.LittleEndian.Uint64(b[8:])
		if later <= seq || later > seq+aheadMax || binary.LittleEndian.Uint64(b[16:]) < seq {
			continue
		}
		if _, _, ok := decodeRecord(b, salt, later); ok {
			return true
		}
	}
	return false
}
