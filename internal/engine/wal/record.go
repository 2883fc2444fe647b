package wal

import (
	"encoding/binary"
	"hash/crc32"
)

// recordHeader is the size of a record's header. Its little-endian fields are: checksum (4 bytes),
// body length (4), sequence number (8), and the last sequence number known to be durable when the
// record was appended (8). The body follows.
const recordHeader = 24

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// segmentSalt returns the initial checksum value for the records of a segment.
func segmentSalt(segment uint64) uint32 {
	return crc32.Checksum(binary.LittleEndian.AppendUint64(nil, segment), castagnoli)
}

// appendRecord appends a record whose body is the concatenation of parts.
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

// decodeRecord decodes the record at the start of b. It returns false unless that is a valid record
// with sequence number seq.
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

// seqGapMax bounds how far a record's sequence number may be ahead of a missing one. It only speeds
// up the search.
const seqGapMax = 1 << 20

// provesSynced reports whether b contains a later record whose header shows that record number seq
// had been synced. It is called when record seq was not found at the start of b.
func provesSynced(b []byte, salt uint32, seq uint64) bool {
	for ; len(b) >= recordHeader; b = b[1:] {
		later := binary.LittleEndian.Uint64(b[8:])
		if later <= seq || later > seq+seqGapMax || binary.LittleEndian.Uint64(b[16:]) < seq {
			continue
		}
		if _, _, ok := decodeRecord(b, salt, later); ok {
			return true
		}
	}
	return false
}
