package mvcc

import (
	"bytes"
	"encoding/binary"

	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/ordealpb"
)

// A transaction may have keys on both sides of a deleted range's boundary. Its locks outside the
// range are resolved from its locks and outcomes inside: from its primary key, or in an async
// commit from any key. A range deletion therefore removes only values. It keeps the locks, and
// leaves the outcomes to garbage collection, which first resolves the locks of all regions.
//
// Resolving all locks before the deletion would not suffice, because it would race with new
// transactions. The price is a scan on every replica, so one log entry deletes only a part of the
// range.

// Scanner reads ranges of a region's records, including the writes of all earlier commands.
type Scanner interface {
	// Scan calls visit with the records in [start, end), in order, until visit returns false. It
	// may omit the content of a long value. The arguments of visit are valid only during the call.
	// An error means that the data is corrupt.
	Scan(start, end []byte, visit func(key, value []byte) bool) error
}

// DeleteRange returns the writes that remove all versions and prewritten values in a range. That is
// not transactional: reads at earlier timestamps lose the data too. Malformed records are removed.
//
// DeleteRange stops at the first key after it has read bytesMax bytes, and returns that key in
// next.
func DeleteRange(
	data Scanner, req *kvrpcpb.DeleteRangeRequest, safePoint uint64, bytesMax int,
) (writes []Write, next Next, err error) {
	if req.GetNotifyOnly() {
		return nil, next, nil
	}
	start, end := Encode(req.GetStartKey()), EncodeEnd(req.GetEndKey())
	kept := &command{layout: Layout{SafePoint: safePoint}}
	var current []byte // the encoded key of the last record
	size := 0
	err = data.Scan(start, end, func(key, value []byte) bool {
		if !IsRecord(key) {
			return true
		}
		if encoded := EncodedPrefix(key); !bytes.Equal(encoded, current) {
			current = bytes.Clone(encoded)
			if size > bytesMax {
				end = current
				next = Next{More: true, Key: Decode(current)}
				return false
			}
		}
		size += len(key) + recordCost
		if !IsLongValue(key) {
			size += len(value)
			kept.keepWithoutValue(key, value)
		}
		return true
	})
	if err != nil {
		return nil, Next{}, err
	}
	deletion := Write{Kind: ordealpb.Op_DELETE_RANGE, Key: start, Value: end}
	return append([]Write{deletion}, kept.writes...), next, nil
}

// keepWithoutValue writes the part of a record that must survive a range deletion, if any.
func (c *command) keepWithoutValue(key, value []byte) {
	switch encoded, kind, ts := splitRecord(key); kind {
	case recordState:
		r := record{stateKey: bytes.Clone(key), TxnKey: &ordealpb.TxnKey{}}
		if decodeState(encoded, value, r.TxnKey) == nil {
			c.keepState(r)
		}
	case recordVersion:
		if v, err := decodeVersion(key, value); err == nil && v.underStart {
			c.keepOutcome(encoded, v.startTS, v.commitTS)
		}
	case recordOutcome:
		if commit, err := decodeOutcome(encoded, value); err == nil {
			c.keepOutcome(encoded, ts, commit)
		}
	}
}

// keepState writes the state of a key whose values are deleted, unless that state is garbage. A
// prewritten lock can still be committed, but then writes nothing.
func (c *command) keepState(r record) {
	r.ValueTs, r.ValueStartTs = 0, 0
	r.Value, r.ValueApart = nil, false
	if r.isPrewrittenBy(r.Lock.GetLockVersion()) {
		r.Lock.LockType = kvrpcpb.Op_Lock
	}
	if r.Lock != nil || !r.isIdleSince(c.layout.SafePoint) {
		c.save(r)
	}
}

// keepOutcome writes the outcome of a transaction, unless that outcome is garbage.
func (c *command) keepOutcome(encoded []byte, start, commit uint64) {
	if start >= c.layout.SafePoint || commit > c.layout.SafePoint {
		c.put(timestampedKey(encoded, recordOutcome, start), binary.BigEndian.AppendUint64(nil, commit))
	}
}

// eraseRange removes all records in a range, even the outcomes that other keys need. Only the log
// entries of cluster versions 1 to 4 still require it; see [DeleteRange].
func (c *command) eraseRange(req *kvrpcpb.DeleteRangeRequest) *kvrpcpb.DeleteRangeResponse {
	if !req.GetNotifyOnly() {
		c.writes = append(c.writes, Write{
			// A range deletion carries its end key in Value.
			Kind:  ordealpb.Op_DELETE_RANGE,
			Key:   Encode(req.GetStartKey()),
			Value: EncodeEnd(req.GetEndKey()),
		})
	}
	return &kvrpcpb.DeleteRangeResponse{}
}
