package wal

import (
	"encoding/binary"
	"hash/crc32"
)

// A record is a header of little-endian fields, followed by the body:
//
//	+--------------+-----------------+---------+------------+------+
//	| checksum (4) | body length (4) | seq (8) | synced (8) | body |
//	+--------------+-----------------+---------+------------+------+
//
// The checksum covers everything after it. seq is the record's sequence number, and synced is the
// last sequence number that was known to be durable when the record was appended.
const (
	lengthOffset = 4
	seqOffset    = 8
	syncedOffset = 16
	// recordHeader is the size of the header.
	recordHeader = 24
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// segmentSalt returns the initial checksum value for the records of a segment.
func segmentSalt(segment uint64) uint32 {
	return crc32.Checksum(binary.LittleEndian.AppendUint64(nil, segment), castagnoli)
}

// appendRecord appends a record whose body is the concatenation of parts.
func appendRecord(b []byte, salt uint32, seq, synced uint64, parts [][]byte) []byte {
	start := len(b)
	b = append(b, make([]byte, seqOffset)...) // the checksum and the length are filled in below
	b = binary.LittleEndian.AppendUint64(b, seq)
	b = binary.LittleEndian.AppendUint64(b, synced)
	for _, p := range parts {
		b = append(b, p...)
	}
	r := b[start:]
	binary.LittleEndian.PutUint32(r[lengthOffset:], uint32(len(r)-recordHeader))
	binary.LittleEndian.PutUint32(r, crc32.Update(salt, castagnoli, r[lengthOffset:]))
	return b
}

// decodeRecord decodes the record at the start of b. It returns false unless that is a valid record
// with sequence number seq.
func decodeRecord(b []byte, salt uint32, seq uint64) (body []byte, synced uint64, ok bool) {
	if len(b) < recordHeader || binary.LittleEndian.Uint64(b[seqOffset:]) != seq {
		return nil, 0, false
	}
	length := binary.LittleEndian.Uint32(b[lengthOffset:])
	if uint64(length) > uint64(len(b)-recordHeader) {
		return nil, 0, false
	}
	r := b[:recordHeader+int(length)]
	if crc32.Update(salt, castagnoli, r[lengthOffset:]) != binary.LittleEndian.Uint32(r) {
		return nil, 0, false
	}
	return r[recordHeader:], binary.LittleEndian.Uint64(r[syncedOffset:]), true
}

// seqGapMax bounds how far a record's sequence number may be ahead of a missing one. It only speeds
// up the search.
const seqGapMax = 1 << 20

// provesSynced reports whether b contains a later record whose header shows that record number seq
// had been synced. It is called when record seq was not found at the start of b.
func provesSynced(b []byte, salt uint32, seq uint64) bool {
	// The length of the missing record is unknown, so try every offset.
	for ; len(b) >= recordHeader; b = b[1:] {
		later := binary.LittleEndian.Uint64(b[seqOffset:])
		synced := binary.LittleEndian.Uint64(b[syncedOffset:])
		plausible := seq < later && later <= seq+seqGapMax
		if !plausible || synced < seq {
			continue
		}
		if _, _, ok := decodeRecord(b, salt, later); ok {
			return true
		}
	}
	return false
}
