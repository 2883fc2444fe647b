package mvcc

import (
	"bytes"
	"cmp"
	"fmt"
	"math"
	"slices"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/proto/kvrpcpb"
	"ordeal/internal/proto/ordealpb"
)

// latestTS is the timestamp for reading the latest committed version.
const latestTS = math.MaxUint64

// Snapshot is a consistent point-in-time view of a region's records.
type Snapshot interface {
	Reader
	// Scan calls fn for each record in [start, end) until fn returns false. The key and value are
	// valid only during the call.
	Scan(start, end []byte, reverse bool, fn func(key, value []byte) bool) error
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
// resume position. It returns an error if reading the snapshot fails, and panics if IsRead(req) is
// false.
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
		found.TxnKey = decodeState(b)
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
		b, ok, err := s.Read(timestampedKey(r.encoded, recordVersion, r.ValueTs))
		if err != nil {
			return nil, err
		}
		if !ok {
			panic(fmt.Sprintf("mvcc: key %x: missing latest version %d", r.key, r.ValueTs))
		}
		return s.decodePair(r, r.ValueTs, b)
	}

	var commit uint64
	var stored []byte
	// Seek to the newest version at or before the read's timestamp.
	lo := timestampedKey(r.encoded, recordVersion, s.ts)
	hi := timestampedKey(r.encoded, recordOutcome, latestTS)
	err := s.Scan(lo, hi, false /* reverse */, func(k, v []byte) bool {
		_, _, commit = splitRecord(k)
		stored = bytes.Clone(v)
		return false
	})
	if stored == nil || err != nil {
		return nil, err
	}
	return s.decodePair(r, commit, stored)
}

// decodePair converts a stored version to a response pair, or to nil for a deletion.
func (s *snapshotRead) decodePair(r record, commit uint64, stored []byte) (*kvrpcpb.KvPair, error) {
	v := decodeVersion(stored)
	value, err := readValue(s, r.encoded, v)
	if err != nil || v.kind == versionDelete {
		return nil, err
	}
	pair := &kvrpcpb.KvPair{Key: r.key, Value: value}
	if s.needCommitTS {
		pair.CommitTs = commit
	}
	return pair, nil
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
	case s.ts == latestTS && bytes.Equal(l.GetPrimaryLock(), r.key) && !l.GetUseAsyncCommit():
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

// batchGet returns the keys that exist or are locked, in the order of the request. Beyond BytesMax,
// it stops and returns the first key that it has not read.
func (s *snapshotRead) batchGet(keys [][]byte) (pairs []*kvrpcpb.KvPair, next Next, err error) {
	size := 0
	for _, key := range keys {
		if size > s.BytesMax {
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

// scan returns the keys in q's range that exist or are locked, clipped to the region. In a reverse
// scan, start_key is the exclusive upper bound. A locked key counts toward the limit, and a limit
// of 0 returns nothing.
func (s *snapshotRead) scan(q *kvrpcpb.ScanRequest) (pairs []*kvrpcpb.KvPair, next Next, err error) {
	lo, hi := s.clip(q.GetStartKey(), q.GetEndKey())
	if q.GetReverse() {
		lo, hi = s.clip(q.GetEndKey(), q.GetStartKey())
	}
	limit := int(q.GetLimit())
	next, err = s.eachKey(lo, hi, q.GetReverse(), limit, func(r record) (size int, accepted bool, err error) {
		pair, err := s.getLoaded(r)
		if pair == nil || err != nil {
			return 0, false, err
		}
		size = len(pair.GetValue())
		if q.GetKeyOnly() {
			pair.Value = nil
		}
		pairs = append(pairs, pair)
		return size, true, nil
	})
	return pairs, next, err
}

// seekCost is the per-key seek overhead, in bytes, charged to a scan.
const seekCost = 256

// eachKey calls fn for each key in [lo, hi) until fn has accepted limit keys or BytesMax is
// reached. A key may have any number of versions, so eachKey seeks to the next key rather than
// iterating over them.
func (r Region) eachKey(lo, hi []byte, reverse bool, limit int,
	fn func(record) (size int, accepted bool, err error)) (next Next, err error) {
	if limit == 0 {
		return next, nil
	}
	var last []byte // the last key visited
	var accepted, size int
	for {
		var encoded []byte
		err := r.Scan(lo, hi, reverse, func(k, _ []byte) bool {
			encoded = bytes.Clone(EncodedPrefix(k))
			return false
		})
		if err != nil || encoded == nil {
			return next, err
		}
		// The limits are checked only after the seek, so that More is set only if a key remains.
		if accepted >= limit || size > r.BytesMax {
			if !reverse {
				last = Decode(encoded)
			}
			return Next{More: true, Key: last}, nil
		}

		key, err := r.load(encoded)
		if err != nil {
			return next, err
		}
		n, ok, err := fn(key)
		if err != nil {
			return next, err
		}
		size += n + len(encoded) + seekCost
		if ok {
			accepted++
		}
		// Narrow the range to exclude all records of this key.
		last = key.key
		if reverse {
			hi = encoded
		} else {
			lo = append(encoded, recordValue+1)
		}
	}
}

// scanLock returns the locks with a start timestamp of at most MaxVersion. Unlike in a scan, a
// limit of 0 means no limit.
func scanLock(r Region, q *kvrpcpb.ScanLockRequest) (locks []*kvrpcpb.LockInfo, next Next, err error) {
	lo, hi := r.clip(q.GetStartKey(), q.GetEndKey())
	limit := cmp.Or(int(q.GetLimit()), math.MaxInt)
	next, err = r.eachKey(lo, hi, false /* reverse */, limit, func(key record) (size int, accepted bool, err error) {
		found := key.Lock != nil && key.Lock.GetLockVersion() <= q.GetMaxVersion()
		if found {
			locks = append(locks, key.lockInfo())
		}
		return len(key.Value), found, nil
	})
	return locks, next, err
}
