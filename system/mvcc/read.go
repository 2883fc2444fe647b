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

// latest is the timestamp of reads that want whatever is committed.
const latest = math.MaxUint64

// Snapshot reads the records of a region, all as of one moment.
type Snapshot interface {
	Reader
	// Scan visits the records from start on and before end. Key and value are valid during the call only.
	Scan(start, end []byte, reverse bool, fn func(key, value []byte) bool) error
}

// Region is what reads need to know of a region.
type Region struct {
	Snapshot
	// Start and End are its borders.
	Start, End []byte
	// BytesMax is about how many bytes one call may read.
	BytesMax int
	// SafePoint is the timestamp before which versions may be missing.
	SafePoint uint64
}

// Next is where a read goes on that has reached its bound.
type Next struct {
	More bool
	// Key is the first key of the next part; in a reverse scan, the next part ends before it.
	Key []byte
}

// Read answers a read, or the first part of it.
func Read(r Region, call proto.Message) (answer proto.Message, next Next, err error) {
	switch q := call.(type) {
	case *kvrpcpb.GetRequest:
		if q.GetVersion() < r.SafePoint {
			return &kvrpcpb.GetResponse{Error: tooOld(q.GetVersion(), r.SafePoint)}, next, nil
		}
		at := &reading{Region: r, ts: q.GetVersion(), context: q.GetContext(), commitTS: q.GetNeedCommitTs()}
		pair, err := at.get(q.GetKey())
		if pair == nil {
			return &kvrpcpb.GetResponse{NotFound: true}, next, err
		}
		return &kvrpcpb.GetResponse{Error: pair.GetError(), Value: pair.GetValue(), CommitTs: pair.GetCommitTs()}, next, err
	case *kvrpcpb.BatchGetRequest:
		if q.GetVersion() < r.SafePoint {
			return &kvrpcpb.BatchGetResponse{Pairs: []*kvrpcpb.KvPair{{Error: tooOld(q.GetVersion(), r.SafePoint)}}}, next, nil
		}
		at := &reading{Region: r, ts: q.GetVersion(), context: q.GetContext(), commitTS: q.GetNeedCommitTs()}
		pairs, next, err := at.batchGet(q.GetKeys())
		return &kvrpcpb.BatchGetResponse{Pairs: pairs}, next, err
	case *kvrpcpb.ScanRequest:
		if q.GetVersion() < r.SafePoint {
			return &kvrpcpb.ScanResponse{Pairs: []*kvrpcpb.KvPair{{Error: tooOld(q.GetVersion(), r.SafePoint)}}}, next, nil
		}
		at := &reading{Region: r, ts: q.GetVersion(), context: q.GetContext()}
		pairs, next, err := at.scan(q)
		return &kvrpcpb.ScanResponse{Pairs: pairs}, next, err
	case *kvrpcpb.ScanLockRequest:
		locks, next, err := scanLock(r, q)
		return &kvrpcpb.ScanLockResponse{Locks: locks}, next, err
	}
	panic(fmt.Sprintf("mvcc: %T is no read", call))
}

// reading is a read as of a timestamp.
type reading struct {
	Region
	ts      uint64
	context *kvrpcpb.Context
	// commitTS: the client wants to know when values were committed.
	commitTS bool
}

// get returns a key with its value, or with the lock that is in the way, or nil if it does not exist.
func (at *reading) get(key []byte) (*kvrpcpb.KvPair, error) {
	r, err := at.load(Encode(key))
	if err != nil {
		return nil, err
	}
	return at.see(r)
}

// load reads the state of a key.
func (r Region) load(encoded []byte) (record, error) {
	found := record{key: Decode(encoded), encoded: encoded, TxnKey: &ordealpb.TxnKey{}}
	b, ok, err := r.Read(stateKey(encoded))
	if ok && err == nil {
		found.TxnKey = readState(b)
	}
	return found, err
}

// see is get for a key whose state is known.
func (at *reading) see(r record) (*kvrpcpb.KvPair, error) {
	if pair, done, err := at.fromLock(r); done || err != nil {
		return pair, err
	}
	if r.CommitTs <= at.ts {
		if r.ValueTs == 0 {
			return nil, nil
		}
		b, ok, err := at.Read(timeKey(r.encoded, recordVersion, r.ValueTs))
		if err == nil && !ok {
			panic(fmt.Sprintf("mvcc: key %x has no version %d, which is its newest", r.key, r.ValueTs))
		}
		if err != nil {
			return nil, err
		}
		return at.pair(r, r.ValueTs, b)
	}
	var commit uint64
	var stored []byte
	err := at.Scan(timeKey(r.encoded, recordVersion, at.ts), timeKey(r.encoded, recordEnd, latest), false, func(k, v []byte) bool {
		_, _, commit = splitRecord(k)
		stored = bytes.Clone(v)
		return false
	})
	if stored == nil || err != nil {
		return nil, err
	}
	return at.pair(r, commit, stored)
}

// pair makes an answer of a version, nil of a deletion.
func (at *reading) pair(r record, commit uint64, stored []byte) (*kvrpcpb.KvPair, error) {
	v := readVersion(stored)
	value, err := valueOf(at, r.encoded, v)
	if err != nil || v.kind == versionDelete {
		return nil, err
	}
	pair := &kvrpcpb.KvPair{Key: r.key, Value: value}
	if at.commitTS {
		pair.CommitTs = commit
	}
	return pair, nil
}

// fromLock says whether the lock of a key decides a read: it is in the way, or the client knows that its transaction has
// committed.
func (at *reading) fromLock(r record) (pair *kvrpcpb.KvPair, done bool, err error) {
	l := r.Lock
	writes := l.GetLockType() == kvrpcpb.Op_Put || l.GetLockType() == kvrpcpb.Op_Del
	switch start := l.GetLockVersion(); {
	case l == nil, !writes, start > at.ts, l.GetMinCommitTs() > at.ts,
		at.context.GetIsolationLevel() == kvrpcpb.IsolationLevel_RC,
		at.ts == latest && bytes.Equal(l.GetPrimaryLock(), r.key), // the transaction commits after this read
		slices.Contains(at.context.GetResolvedLocks(), start):
		return nil, false, nil
	case !slices.Contains(at.context.GetCommittedLocks(), start):
		return &kvrpcpb.KvPair{Key: r.key, Error: r.locked()}, true, nil
	case l.GetLockType() == kvrpcpb.Op_Del:
		return nil, true, nil
	}
	value := r.Value
	if r.ValueApart {
		value, err = longValue(at, r.encoded, l.GetLockVersion())
	}
	return &kvrpcpb.KvPair{Key: r.key, Value: value}, true, err
}

func (at *reading) batchGet(keys [][]byte) (pairs []*kvrpcpb.KvPair, next Next, err error) {
	size := 0
	for _, key := range keys {
		if size > at.BytesMax {
			return pairs, Next{More: true, Key: key}, nil
		}
		pair, err := at.get(key)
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

// clip returns the part of a range of plain keys that is in the region.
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

func (at *reading) scan(q *kvrpcpb.ScanRequest) (pairs []*kvrpcpb.KvPair, next Next, err error) {
	lo, hi := at.clip(q.GetStartKey(), q.GetEndKey())
	if q.GetReverse() {
		lo, hi = at.clip(q.GetEndKey(), q.GetStartKey())
	}
	next, err = at.eachKey(lo, hi, q.GetReverse(), int(q.GetLimit()), func(r record) (size int, accepted bool, err error) {
		pair, err := at.see(r)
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

// seekCost is what a scan is charged for each key, in bytes: it looks for it.
const seekCost = 256

// eachKey calls fn for the keys of a range until it has accepted limit of them, or until the bound on bytes. A key may have
// any number of versions: it seeks the next key instead of passing over them.
func (r Region) eachKey(lo, hi []byte, reverse bool, limit int,
	fn func(record) (size int, accepted bool, err error)) (next Next, err error) {
	if limit == 0 {
		return next, nil
	}
	var last []byte
	for accepted, size := 0, 0; ; {
		var encoded []byte
		err := r.Scan(lo, hi, reverse, func(k, _ []byte) bool {
			encoded = bytes.Clone(Border(k))
			return false
		})
		if err != nil || encoded == nil {
			return next, err
		}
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
		if size += n + len(encoded) + seekCost; ok {
			accepted++
		}
		if last = key.key; reverse {
			hi = encoded
		} else {
			lo = append(encoded, recordValue+1)
		}
	}
}

// scanLock returns the locks of transactions that are not too new.
func scanLock(r Region, q *kvrpcpb.ScanLockRequest) (locks []*kvrpcpb.LockInfo, next Next, err error) {
	lo, hi := r.clip(q.GetStartKey(), q.GetEndKey())
	limit := cmp.Or(int(q.GetLimit()), math.MaxInt)
	next, err = r.eachKey(lo, hi, false, limit, func(key record) (size int, accepted bool, err error) {
		found := key.Lock != nil && key.Lock.GetLockVersion() <= q.GetMaxVersion()
		if found {
			locks = append(locks, key.lockInfo())
		}
		return len(key.Value), found, nil
	})
	return locks, next, err
}
