package mvcc

import "encoding/binary"

// A delayed request must find its transaction's outcome by the start timestamp, whereas a read
// needs the versions in the order of their commits. TiKV searches the versions for an outcome.
// Here, that search would run on every replica, and could take any time for a hot key. The writers
// of a key rarely overlap, however, so one record under the start timestamp usually serves both
// purposes. Each log entry names its layout, and layouts can coexist within a key, so an upgrade
// rewrites nothing.

// version is a committed write to a key. Its record has one of the two timestamps in its key, and
// the other in its value.
type version struct {
	// startTS is the start timestamp of the writer. A long value is stored under it.
	startTS uint64
	// commitTS is the timestamp from which on reads see the version.
	commitTS uint64
	// underStart is set if the record's key has startTS. A point read then finds the transaction's
	// outcome, which needs no record of its own. All earlier commits of the key must precede
	// startTS, so that the versions stay in the order of their commits.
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

// marshal returns the record of v. Its value is a timestamp (8 bytes, big-endian), the kind and the
// inline value.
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
