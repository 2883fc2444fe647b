package mvcc

import (
	"bytes"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/wire"
)

// Snapshot is a consistent point-in-time view of a region's records.
type Snapshot interface {
	Reader
	// First returns copies of the first record in [start, end), or nils if there is none.
	First(start, end []byte) (key, value []byte, err error)
	// Cursor returns a cursor that is before its first record. The caller must close it.
	Cursor(CursorOptions) Cursor
	// Steps returns the work of all reads so far. Passing one record is one step.
	Steps() int
}

// CursorOptions selects the records of a Cursor.
type CursorOptions struct {
	// Start (inclusive) and End (exclusive) are the bounds. An empty End denotes the end of the key
	// space.
	Start, End []byte
	// Reverse selects descending order.
	Reverse bool
	// Sparse lets the cursor omit the records that an earlier sparse cursor has passed without
	// Keep, unless they were written again.
	Sparse bool
	// AsOf is the timestamp of a sparse cursor.
	AsOf uint64
}

// Cursor moves over records in one direction. Keys and values are valid until it moves.
type Cursor interface {
	// Next moves to the next record, and reports whether there is one.
	Next() bool
	// Seek is like Next, for the first record at or after key, or in reverse for the last one
	// before key.
	Seek(key []byte) bool
	Key() []byte
	Value() ([]byte, error)
	// Keep declares that no later cursor may omit the current record.
	Keep()
	// UselessSince is like Keep, for the cursors whose timestamps are less than ts.
	UselessSince(ts uint64)
	// Close returns the error that has ended the cursor early, if any. The current record counts as
	// kept.
	Close() error
}

// Region holds the data and parameters for reading a region.
type Region struct {
	Snapshot
	// Start is the region's encoded start key (inclusive).
	Start []byte
	// End is the region's encoded end key (exclusive).
	End []byte
	// BytesMax is the approximate number of bytes that one call may read.
	BytesMax int
	// StepsMax is the value of Steps at which a scan or a batch get stops.
	StepsMax int
	// SafePoint is the timestamp before which versions may be missing.
	SafePoint uint64
}

// Next is the resume position of a read that reached a limit. More is false if the read is
// complete.
type Next struct {
	// More is set if the read stopped before the end of its keys.
	More bool
	// Key is the first key of the next page. In a reverse scan, it is the exclusive upper bound of
	// the next page.
	Key []byte
}

// Read serves a read-only request. If it reaches a limit, it returns a partial response and the
// resume position. It returns an error if reading the snapshot fails or a key is broken (see
// [BrokenError]), and panics if IsRead(req) is false.
//
// A get, batch get or scan at a timestamp before r.SafePoint gets a key error in its response. So
// does a key whose lock blocks the read; the client resolves the lock and retries.
func Read(r Region, req proto.Message) (resp proto.Message, next Next, err error) {
	switch q := req.(type) {
	case *kvrpcpb.GetRequest:
		if q.GetVersion() < r.SafePoint {
			return &kvrpcpb.GetResponse{Error: safePointError(q.GetVersion(), r.SafePoint)}, next, nil
		}
		s := &snapshotRead{Region: r, ts: q.GetVersion(), context: q.GetContext(), needCommitTS: q.GetNeedCommitTs()}
		pair, err := s.get(q.GetKey())
		if pair == nil {
			return &kvrpcpb.GetResponse{NotFound: true}, next, err
		}
		return &kvrpcpb.GetResponse{
			Error:    pair.GetError(),
			Value:    pair.GetValue(),
			CommitTs: pair.GetCommitTs(),
		}, next, err
	case *kvrpcpb.BatchGetRequest:
		if q.GetVersion() < r.SafePoint {
			return &kvrpcpb.BatchGetResponse{
				Pairs: []*kvrpcpb.KvPair{{Error: safePointError(q.GetVersion(), r.SafePoint)}},
			}, next, nil
		}
		s := &snapshotRead{Region: r, ts: q.GetVersion(), context: q.GetContext(), needCommitTS: q.GetNeedCommitTs()}
		pairs, next, err := s.batchGet(q.GetKeys())
		return &kvrpcpb.BatchGetResponse{Pairs: pairs}, next, err
	case *kvrpcpb.ScanRequest:
		if q.GetVersion() < r.SafePoint {
			return &kvrpcpb.ScanResponse{
				Pairs: []*kvrpcpb.KvPair{{Error: safePointError(q.GetVersion(), r.SafePoint)}},
			}, next, nil
		}
		s := &snapshotRead{Region: r, ts: q.GetVersion(), context: q.GetContext()}
		pairs, next, err := s.scan(q)
		return &kvrpcpb.ScanResponse{Pairs: pairs}, next, err
	case *kvrpcpb.ScanLockRequest:
		locks, next, err := scanLock(r, q)
		return &kvrpcpb.ScanLockResponse{Locks: locks}, next, err
	}
	panic(fmt.Sprintf("mvcc: %T is not a read request", req))
}

// snapshotRead is a read at a timestamp.
type snapshotRead struct {
	Region
	// ts is the read timestamp. The read sees the versions committed at or before it.
	ts uint64
	// context holds the isolation level, and the locks whose outcome the client already knows.
	context *kvrpcpb.Context
	// needCommitTS is set if the client requested commit timestamps.
	needCommitTS bool
	// keyOnly is set if the client needs no values.
	keyOnly bool
}

// get returns the key with its value or with the lock that blocks the read, or nil if the key does
// not exist.
func (s *snapshotRead) get(key []byte) (*kvrpcpb.KvPair, error) {
	r, err := s.load(Encode(key))
	if err != nil {
		return nil, err
	}
	return s.getLoaded(r)
}

// load reads the state of a key.
func (r Region) load(encoded []byte) (record, error) {
	found := record{key: Decode(encoded), encoded: encoded, TxnKey: &ordealpb.TxnKey{}}
	b, ok, err := r.Read(stateKey(encoded))
	if ok && err == nil {
		err = decodeState(encoded, b, found.TxnKey)
	}
	return found, err
}

// getLoaded is like get for a key whose state is already loaded.
func (s *snapshotRead) getLoaded(r record) (*kvrpcpb.KvPair, error) {
	if pair, done, err := s.checkLock(r); done || err != nil {
		return pair, err
	}
	// The usual case is a read of the latest version, which the state names. It needs no seek.
	if r.CommitTs <= s.ts {
		if r.ValueTs == 0 {
			return nil, nil
		}
		v, err := readCurrentVersion(s, r)
		if err != nil {
			return nil, err
		}
		return s.newPair(r, v)
	}
	v, ok, err := s.findVersion(r.encoded, s.ts, kindStart(r.encoded, recordVersion+1))
	if !ok || err != nil {
		return nil, err
	}
	return s.newPair(r, v)
}

// findVersion returns the newest version of a key that was committed at or before ts, if its record
// precedes end.
func (r Region) findVersion(encoded []byte, ts uint64, end []byte) (v version, ok bool, err error) {
	// The first record may be that of a transaction that started before ts, but committed after it.
	for from := timestampedKey(encoded, recordVersion, ts); ; {
		key, stored, err := r.First(from, end)
		if key == nil || err != nil {
			return v, false, err
		}
		if v, err = decodeVersion(key, stored); err != nil {
			return v, false, err
		}
		if v.commitTS <= ts {
			return v, true, nil
		}
		from = successor(key)
	}
}

// newPair converts a version to a response pair, or to nil for a deletion.
func (s *snapshotRead) newPair(r record, v version) (pair *kvrpcpb.KvPair, err error) {
	if v.kind == versionDelete {
		return nil, nil
	}
	pair = &kvrpcpb.KvPair{Key: r.key, Value: v.value}
	if s.needCommitTS {
		pair.CommitTs = v.commitTS
	}
	if !s.keyOnly {
		pair.Value, err = readValue(s, r.encoded, v)
	}
	return pair, err
}

// checkLock sets done to true if the key's lock determines the result of the read. That is the case
// if the lock blocks the read, or if the client has listed the lock's transaction as committed.
func (s *snapshotRead) checkLock(r record) (pair *kvrpcpb.KvPair, done bool, err error) {
	l := r.Lock
	writes := l.GetLockType() == kvrpcpb.Op_Put || l.GetLockType() == kvrpcpb.Op_Del
	start := l.GetLockVersion()
	switch {
	case l == nil || !writes:
		return nil, false, nil
	case start > s.ts || l.GetMinCommitTs() > s.ts:
		// The transaction can only commit after the read's timestamp.
		return nil, false, nil
	case s.context.GetIsolationLevel() == kvrpcpb.IsolationLevel_RC:
		return nil, false, nil
	case s.ts == latestTS && r.isPrimary() && !l.GetUseAsyncCommit():
		// The primary is still locked, so the transaction commits after this read.
		return nil, false, nil
	case slices.Contains(s.context.GetResolvedLocks(), start):
		// The client has already determined that it may bypass the lock.
		return nil, false, nil
	case !slices.Contains(s.context.GetCommittedLocks(), start):
		return &kvrpcpb.KvPair{Key: r.key, Error: r.lockedError()}, true, nil
	case l.GetLockType() == kvrpcpb.Op_Del:
		return nil, true, nil
	}
	value := r.Value
	if r.ValueApart {
		value, err = readLongValue(s, r.encoded, l.GetLockVersion())
	}
	return &kvrpcpb.KvPair{Key: r.key, Value: value}, true, err
}

// batchGet returns the keys that exist or are locked, in the order of the request. Beyond BytesMax
// or StepsMax, it stops and returns the first key that it has not read.
func (s *snapshotRead) batchGet(keys [][]byte) (pairs []*kvrpcpb.KvPair, next Next, err error) {
	size := 0
	for i, key := range keys {
		if size > s.BytesMax || (i > 0 && s.Steps() >= s.StepsMax) {
			return pairs, Next{More: true, Key: key}, nil
		}
		pair, err := s.get(key)
		if err != nil {
			return nil, next, err
		}
		size += len(key)
		if pair != nil {
			pairs = append(pairs, pair)
			size += len(pair.GetValue())
		}
		if keyErr := pair.GetError(); keyErr != nil {
			size += wire.Size(keyErr)
		}
	}
	return pairs, next, nil
}

// clip returns the encoded intersection of the region with a range of unencoded keys. An empty end,
// in the argument or the result, denotes the end of the key space.
func (r Region) clip(start, end []byte) (lo, hi []byte) {
	lo, hi = r.Start, r.End
	if s := Encode(start); len(start) > 0 && bytes.Compare(s, lo) > 0 {
		lo = s
	}
	if e := EncodeEnd(end); len(e) > 0 && (len(hi) == 0 || bytes.Compare(e, hi) < 0) {
		hi = e
	}
	return lo, hi
}
