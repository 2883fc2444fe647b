package mvcc

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"

	"ordeal/internal/kv/proto/region"
)

// Keys use TiKV's memcomparable encoding. An encoded key is a sequence of groups, each with
// groupSize bytes of the key, padded with zeros, and a marker byte equal to groupFull minus the
// padding length. The last group has at least one byte of padding.
const (
	// groupSize is the number of key bytes in a group.
	groupSize = 8
	// groupFull is the marker of a group without padding, which another group must follow.
	groupFull = 0xff
)

// KeySizeMax is the maximum key size in bytes. An encoded key of this size fits in
// region.MaxKeySize.
const KeySizeMax = region.MaxKeySize/(groupSize+1)*groupSize - groupSize

// Encode returns the order-preserving encoding of key. No encoded key is a prefix of another. For
// example, "abc" becomes:
//
//	61 62 63 00 00 00 00 00 fa
func Encode(key []byte) []byte { return appendEncoded(make([]byte, 0, encodedSize(key)), key) }

// encodedSize returns the length of Encode(key).
func encodedSize(key []byte) int { return (len(key)/groupSize + 1) * (groupSize + 1) }

// appendEncoded appends Encode(key) to b.
func appendEncoded(b, key []byte) []byte {
	for {
		n := min(len(key), groupSize)
		b = append(b, key[:n]...)
		b = append(b, make([]byte, groupSize-n)...)
		b = append(b, byte(groupFull-(groupSize-n)))
		key = key[n:]
		if n < groupSize {
			return b
		}
	}
}

// EncodeEnd encodes the end of a range. It returns nil for an empty key, which denotes the end of
// the key space.
func EncodeEnd(key []byte) []byte {
	if len(key) == 0 {
		return nil
	}
	return Encode(key)
}

// encodedLen returns the length of the encoded key at the start of b, or 0 if there is none.
func encodedLen(b []byte) int {
	for i := groupSize; i < len(b); i += groupSize + 1 {
		if b[i] == groupFull {
			continue
		}
		// This is the last group. Its padding must consist of zeros.
		zeros := groupFull - int(b[i])
		if zeros > groupSize || len(bytes.Trim(b[i-zeros:i], "\x00")) > 0 {
			return 0
		}
		return i + 1
	}
	return 0
}

// EncodedPrefix returns the encoded-key prefix of a record key. The result aliases record, and is
// empty if there is no such prefix.
func EncodedPrefix(record []byte) []byte { return record[:encodedLen(record)] }

// IsEncodedKey reports whether b is a valid region boundary, that is, an encoded key with no
// suffix.
func IsEncodedKey(b []byte) bool { return len(b) > 0 && encodedLen(b) == len(b) }

// Decode reverses Encode. It panics if encoded does not start with an encoded key.
func Decode(encoded []byte) []byte {
	n := encodedLen(encoded)
	if n == 0 {
		panic(fmt.Sprintf("mvcc: invalid encoded key %x", encoded))
	}
	key := make([]byte, 0, n)
	for i := 0; i < n; i += groupSize + 1 {
		zeros := groupFull - int(encoded[i+groupSize])
		key = append(key, encoded[i:i+groupSize-zeros]...)
	}
	return key
}

// timestampLen is the size of an encoded timestamp in bytes.
const timestampLen = 8

// Record kinds, stored in the byte after the encoded key.
const (
	// recordState holds a key's lock and last commit. It has no timestamp, and sorts first.
	recordState = 0
	// recordVersion holds a committed write, under its start or its commit timestamp; see version.
	recordVersion = 1
	// recordOutcome holds a transaction's commit timestamp, or 0 for a rollback, under its start
	// timestamp. It is omitted if a version is stored under that timestamp.
	recordOutcome = 2
	// recordValue holds a value that is too long for its lock and its version, under the writer's
	// start timestamp. It must remain the highest kind, because nextKey skips a key by seeking past
	// it.
	recordValue = 3
)

// kindStart returns the lower bound of a key's records of one kind. It never modifies the array of
// encoded.
func kindStart(encoded []byte, kind byte) []byte { return slices.Concat(encoded, []byte{kind}) }

// stateKey returns the key of the state record.
func stateKey(encoded []byte) []byte { return kindStart(encoded, recordState) }

// IsState reports whether a valid record key is that of a state. The suffix of any other record is
// as long as a group of the encoding.
func IsState(record []byte) bool { return len(record)%(groupSize+1) == 1 }

// IsLongValue reports whether a valid record key is that of a value that is stored separately.
func IsLongValue(record []byte) bool {
	return !IsState(record) && record[len(record)-timestampLen-1] == recordValue
}

// timestampedKey returns the key of a version, an outcome or a long value. The timestamp is
// inverted, so that a scan from ts finds the newest record at or before ts.
func timestampedKey(encoded []byte, kind byte, ts uint64) []byte {
	key := make([]byte, 0, len(encoded)+1+timestampLen)
	key = append(append(key, encoded...), kind)
	return binary.BigEndian.AppendUint64(key, ^ts)
}

// splitRecord parses a record key. ts is 0 for a state record. encoded aliases b. It panics if b is
// not a valid record key.
func splitRecord(b []byte) (encoded []byte, kind byte, ts uint64) {
	if !IsRecord(b) {
		panic(fmt.Sprintf("mvcc: invalid record key %x", b))
	}
	n := encodedLen(b)
	encoded = b[:n]
	kind = b[n]
	if kind != recordState {
		ts = ^binary.BigEndian.Uint64(b[n+1:])
	}
	return encoded, kind, ts
}

// StateKey returns the key of the record that holds the state of a user key.
func StateKey(key []byte) []byte {
	return append(appendEncoded(make([]byte, 0, encodedSize(key)+1), key), recordState)
}

// IsRecord reports whether b is a valid record key.
func IsRecord(b []byte) bool {
	n := encodedLen(b)
	if n == 0 || n == len(b) {
		return false
	}
	kind, suffix := b[n], b[n+1:]
	if kind == recordState {
		return len(suffix) == 0
	}
	return len(suffix) == timestampLen
}
