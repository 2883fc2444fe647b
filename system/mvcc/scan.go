package mvcc

import (
	"bytes"
	"cmp"
	"math"
	"slices"

	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/wire"
)

// A scan moves one sparse cursor over the states of its keys. A state shows whether its key was
// deleted before the scan's timestamp, so only the other keys cost more than a step per record.
// Their versions are read with Snapshot.First, which moves a second cursor.

const (
	// recordsBeforeSeek is the number of a key's records after which a scan seeks past the others.
	recordsBeforeSeek = 6
	// gapDelayMillis is the time for which a deleted key is still shown to later scans. A scan can
	// jump only over a gap whose deletions all precede it, and concurrent scans have slightly
	// different timestamps.
	gapDelayMillis = 200
)

// scan returns the keys in q's range that exist or are locked, clipped to the region. In a reverse
// scan, start_key is the exclusive upper bound. A locked key counts toward the limit, and a limit
// of 0 returns nothing.
func (s *snapshotRead) scan(q *kvrpcpb.ScanRequest) (pairs []*kvrpcpb.KvPair, next Next, err error) {
	keys := CursorOptions{Reverse: q.GetReverse(), AsOf: s.ts}
	keys.Start, keys.End = s.clip(q.GetStartKey(), q.GetEndKey())
	if q.GetReverse() {
		keys.Start, keys.End = s.clip(q.GetEndKey(), q.GetStartKey())
	}
	s.Snapshot = seekingSnapshot{s.Snapshot}
	s.keyOnly = q.GetKeyOnly()
	next, err = s.eachKey(keys, int(q.GetLimit()), func(r record) (size int, accepted bool, err error) {
		pair, err := s.getLoaded(r)
		if pair == nil || err != nil {
			return 0, false, err
		}
		if q.GetKeyOnly() {
			pair.Value = nil
		}
		pairs = append(pairs, pair)
		return wire.Size(pair), true, nil
	})
	return pairs, next, err
}

// seekingSnapshot reads single records with First, which is cheaper than Read if they are close
// together.
type seekingSnapshot struct{ Snapshot }

// Read implements Reader.
func (s seekingSnapshot) Read(key []byte) (value []byte, ok bool, err error) {
	found, value, err := s.First(key, successor(key))
	return value, found != nil, err
}

// successor returns the first key after the given one.
func successor(key []byte) []byte { return append(slices.Clip(key), 0) }

// scanLock returns the locks with a start timestamp of at most MaxVersion. Unlike in a scan, a
// limit of 0 means no limit.
func scanLock(r Region, q *kvrpcpb.ScanLockRequest) (locks []*kvrpcpb.LockInfo, next Next, err error) {
	keys := CursorOptions{AsOf: q.GetMaxVersion()}
	keys.Start, keys.End = r.clip(q.GetStartKey(), q.GetEndKey())
	limit := cmp.Or(int(q.GetLimit()), math.MaxInt)
	next, err = r.eachKey(keys, limit, func(key record) (size int, accepted bool, err error) {
		found := key.Lock != nil && key.Lock.GetLockVersion() <= q.GetMaxVersion()
		if found {
			locks = append(locks, key.lockInfo())
		}
		return wire.Size(key.TxnKey), found, nil
	})
	return locks, next, err
}

// eachKey calls fn for each key in a range that is locked or may exist at the timestamp keys.AsOf.
// It stops once fn has accepted limit keys, or BytesMax or StepsMax is reached, but always passes
// at least one key.
func (r Region) eachKey(
	keys CursorOptions, limit int, fn func(record) (size int, accepted bool, err error),
) (next Next, err error) {
	if limit == 0 {
		return next, nil
	}
	keys.Sparse = true
	states := r.Cursor(keys)
	defer func() { err = cmp.Or(err, states.Close()) }()

	var last []byte // the encoded key up to which the scan has come
	var accepted, size int
	state := &ordealpb.TxnKey{}
	for first := nextKey(states, keys.Reverse); first != nil; first = nextKey(states, keys.Reverse) {
		if !IsRecord(first) {
			continue // it belongs to no key, and FindGarbage reports it
		}
		if !IsState(first) {
			last = Encode(successor(Decode(first))) // a reverse scan has yet to reach the key's state
		}
		// The limits are checked only after the move, so that More is set only if a key remains.
		isFull := accepted >= limit || size > r.BytesMax
		isOverBudget := last != nil && r.Steps() >= r.StepsMax
		if isFull || isOverBudget {
			if !keys.Reverse {
				last = first
			}
			return Next{More: true, Key: Decode(last)}, nil
		}
		if !IsState(first) {
			continue
		}
		last = append(last[:0], first[:len(first)-1]...)

		stored, err := states.Value()
		if err != nil {
			return next, err
		}
		if err := decodeState(last, stored, state); err != nil {
			return next, err
		}
		isAbsent := state.Lock == nil && state.ValueTs == 0 && state.CommitTs <= keys.AsOf
		if isAbsent && physicalMillis(keys.AsOf-state.CommitTs) >= gapDelayMillis {
			states.UselessSince(state.CommitTs)
		} else {
			states.Keep()
		}
		if isAbsent {
			continue
		}
		n, ok, err := fn(record{key: Decode(last), encoded: bytes.Clone(last), TxnKey: state})
		if err != nil {
			return next, err
		}
		size += n
		if ok {
			accepted++
		}
	}
	return next, nil
}

// nextKey moves a cursor to the next state and returns its key, or nil at the end. Keys that are
// being collected have no state, so after a few of those it may instead stop at another record of a
// further key.
func nextKey(c Cursor, reverse bool) (key []byte) {
	for range recordsBeforeSeek {
		if !c.Next() {
			return nil
		}
		if key = c.Key(); IsState(key) {
			return key
		}
	}
	if !IsRecord(key) {
		return key
	}
	beyond := byte(recordValue + 1)
	if reverse {
		beyond = recordState + 1
	}
	if !c.Seek(kindStart(EncodedPrefix(key), beyond)) {
		return nil
	}
	return c.Key()
}
