package mvcc

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"

	"ordeal/internal/proto/region"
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
	// recordValue holds a value that is too long for its lock and its version, under the writer's start
	// timestamp. It must remain the highest kind, because nextKey skips a key by seeking past it.
	recordValue = 3
)

// kindStart returns the lower bound of a key's records of one kind. It never modifies the array of encoded.
func kindStart(encoded []byte, kind byte) []byte { return slices.Concat(encoded, []byte{kind}) }

// stateKey returns the key of the state record.
func stateKey(encoded []byte) []byte { return kindStart(encoded, recordState) }

// IsState reports whether a valid record key is that of a state. The suffix of any other record is as long
// as a group of the encoding.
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

// version is a committed write to a key. Its record has one of the two timestamps in its key, and the other
// in its value.
type version struct {
	// startTS is the start timestamp of the writer. A long value is stored under it.
	startTS uint64
	// commitTS is the timestamp from which on reads see the version.
	commitTS uint64
	// underStart is set if the record's key has startTS. A point read then finds the transaction's outcome,
	// which needs no record of its own. All earlier commits of the key must precede startTS, so that the
	// versions stay in the order of their commits.
	underStart bool
	// kind is the version type. Only versionPut stores its value inline.
	kind byte
	// value is empty unless kind is versionPut.
	value []byte
}

// Version kinds, stored in the byte after the timestamp.
const (
	// versionPut is followed by the value.
	versionPut = 'p'
	// versionLongValue refers to the recordValue of the same key and start timestamp.
	versionLongValue = 'r'
	// versionDelete hides the older versions from reads at or after its commit timestamp.
	versionDelete = 'd'
	// lowerCaseBit is cleared in the stored kind of a version under its start timestamp.
	lowerCaseBit = 'a' - 'A'
)

// versionHeaderLen is the size of a version's timestamp and kind, in bytes.
const versionHeaderLen = timestampLen + 1

// shortValueMax is the size in bytes of the largest value that a lock holds in the original layout.
const shortValueMax = 255

// marshal returns the record of v. Its value is a timestamp (8 bytes, big-endian), the kind and the inline
// value.
func (v version) marshal(encoded []byte) (key, value []byte) {
	inKey, inValue, kind := v.commitTS, v.startTS, v.kind
	if v.underStart {
		inKey, inValue, kind = v.startTS, v.commitTS, v.kind&^lowerCaseBit
	}
	value = make([]byte, 0, versionHeaderLen+len(v.value))
	value = append(binary.BigEndian.AppendUint64(value, inValue), kind)
	return timestampedKey(encoded, recordVersion, inKey), append(value, v.value...)
}

// decodeVersion decodes the record of a version. The returned value aliases b. It returns a
// [BrokenError] if b is malformed.
func decodeVersion(key, b []byte) (version, error) {
	if len(b) < versionHeaderLen {
		return version{}, brokenf(key, "a version is truncated")
	}
	v := version{
		startTS:    binary.BigEndian.Uint64(b),
		commitTS:   ^binary.BigEndian.Uint64(key[len(key)-timestampLen:]),
		underStart: b[timestampLen]&lowerCaseBit == 0,
		kind:       b[timestampLen] | lowerCaseBit,
		value:      b[versionHeaderLen:],
	}
	if v.kind != versionPut && v.kind != versionLongValue && v.kind != versionDelete {
		return version{}, brokenf(key, "a version has the unknown kind %#x", b[timestampLen])
	}
	if v.underStart {
		v.startTS, v.commitTS = v.commitTS, v.startTS
	}
	return v, nil
}

// readVersion returns the version whose record has the timestamp ts in its key, if there is one.
func readVersion(data Reader, encoded []byte, ts uint64) (v version, ok bool, err error) {
	key := timestampedKey(encoded, recordVersion, ts)
	b, ok, err := data.Read(key)
	if !ok || err != nil {
		return v, false, err
	}
	v, err = decodeVersion(key, b)
	return v, err == nil, err
}

// readCurrentVersion returns the version that holds the value of r, whose key must exist.
func readCurrentVersion(data Reader, r record) (version, error) {
	v, ok, err := readVersion(data, r.encoded, r.valueRecordTS())
	if err == nil && !ok {
		return v, brokenf(r.encoded, "its newest version, %d, is missing", r.ValueTs)
	}
	return v, err
}

// readValue returns the value of a version, or nil for a deletion.
func readValue(data Reader, encoded []byte, v version) ([]byte, error) {
	switch v.kind {
	case versionDelete:
		return nil, nil
	case versionLongValue:
		return readLongValue(data, encoded, v.startTS)
	}
	return v.value, nil
}

// readLongValue returns the value that a transaction stored separately. A missing value is a
// [BrokenError], because a value is only deleted together with its lock or version.
func readLongValue(data Reader, encoded []byte, start uint64) ([]byte, error) {
	value, ok, err := data.Read(timestampedKey(encoded, recordValue, start))
	if err == nil && !ok {
		return nil, missingValueError(encoded, start)
	}
	return value, err
}
