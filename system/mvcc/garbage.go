package mvcc

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/ordealpb"
)

// Replicas are compared by their hashes, so all must remove the same versions. A region's leader
// therefore proposes the deletions together with the safe point. Each replica then rejects the
// transactions that started before its region's safe point, however far it lags behind PD. In TiKV,
// only clients reject them.

// Garbage describes the records in part of a region that no transaction at or after the safe point
// needs.
type Garbage struct {
	// Ops deletes the records. The operations remain safe to apply if the region changes in the
	// meantime.
	Ops []*ordealpb.Op
	// Locks holds the locks of transactions that started at or before locksUntil.
	Locks []*kvrpcpb.LockInfo
	// MoreLater is set if a later safe point may yield more garbage, even without further writes.
	MoreLater bool
	// Broken describes the keys whose records are broken.
	Broken []*BrokenError
}

// FindGarbage scans a region's records starting at from. It stops after about r.BytesMax bytes and
// returns the resume key in next, which is nil at the end of the region.
//
// The newest version of each key at or before the safe point is kept, unless it is a deletion.
// Transaction outcome records are deleted too, so all locks of transactions that started at or
// before the safe point must already be resolved, in every region.
func FindGarbage(r Region, from []byte, safePoint, locksUntil uint64) (g Garbage, next []byte, err error) {
	s := &sweep{safePoint: safePoint, locksUntil: locksUntil}
	if err := s.resume(r, from); err != nil {
		return g, nil, err
	}
	records := r.Cursor(CursorOptions{Start: from, End: r.End})
	defer func() { err = cmp.Or(err, records.Close()) }()
	for size := 0; records.Next(); {
		k := records.Key()
		if !IsRecord(k) {
			s.report(brokenf(k, "the key of a record is malformed"))
			continue
		}
		if size > r.BytesMax {
			next = bytes.Clone(k)
			break
		}
		size += len(k) + recordCost
		if IsLongValue(k) {
			s.visit(k, nil) // it shares the fate of its lock or version, so it need not be read
			continue
		}
		v, err := records.Value()
		if err != nil {
			return g, nil, err
		}
		size += len(v)
		s.visit(k, v)
	}
	if next == nil {
		s.flushDeletion()
	} else if s.deletion != nil {
		s.MoreLater = true
	}
	s.audit.isPartial = s.audit.isPartial || bytes.Equal(EncodedPrefix(next), s.encoded)
	s.report(s.audit.result(s.encoded))
	return s.Garbage, next, err
}

// recordCost is the per-record overhead, in bytes, charged to a sweep.
const recordCost = 64

// sweep holds the state of an ordered scan for garbage.
type sweep struct {
	Garbage
	// safePoint is the oldest timestamp at which transactions may still read.
	safePoint uint64
	// locksUntil is the highest start timestamp whose locks are reported.
	locksUntil uint64
	// encoded is the current key.
	encoded []byte
	// foundVisible is set once the sweep has seen the key's newest version at or before the safe
	// point. All older versions are garbage.
	foundVisible bool
	// deletion is the record key of that version if it is a deletion marker, and nil otherwise.
	deletion []byte
	// audit checks the records of the current key.
	audit keyAudit
}

// report adds err to the result if it is a [BrokenError], and reports whether it is one.
func (s *sweep) report(err error) bool {
	broken, ok := errors.AsType[*BrokenError](err)
	if ok {
		s.Broken = append(s.Broken, broken)
		s.MoreLater = true
	}
	return ok
}

// resume restores the state that the sweep would have if it had started at the key's first record.
func (s *sweep) resume(r Region, from []byte) error {
	if !IsRecord(from) {
		return nil
	}
	encoded, kind, ts := splitRecord(from)
	s.encoded = bytes.Clone(encoded)
	s.audit.isPartial = kind != recordState
	if kind != recordVersion {
		return nil
	}
	state, err := r.load(encoded)
	s.audit.named = state.valueRecordTS()
	if err == nil && ts < s.safePoint {
		_, s.foundVisible, err = r.findVersion(encoded, s.safePoint, from)
	}
	if s.report(err) {
		return nil
	}
	return err
}

// visit examines one record. Records must be visited in key order, which yields a key's state, then
// its versions from the newest, and then its outcomes.
func (s *sweep) visit(k, v []byte) {
	encoded, kind, ts := splitRecord(k)
	if !bytes.Equal(encoded, s.encoded) {
		s.flushDeletion()
		s.report(s.audit.result(s.encoded))
		s.audit = keyAudit{}
		s.encoded = bytes.Clone(encoded)
		s.foundVisible = false
	}
	switch kind {
	case recordState:
		s.visitState(k, v)
	case recordVersion:
		s.visitVersion(k, v, encoded, ts)
	case recordValue:
		s.audit.addValue(ts)
	case recordOutcome:
		s.flushDeletion()
		commit, err := decodeOutcome(encoded, v)
		s.audit.fail(err)
		if ts < s.safePoint && commit <= s.safePoint {
			s.remove(k)
		} else {
			s.MoreLater = true
		}
	}
}

// visitVersion removes a version that a newer one hides at the safe point. ts is the timestamp in
// k.
func (s *sweep) visitVersion(k, v, encoded []byte, ts uint64) {
	old, err := decodeVersion(k, v)
	if err != nil {
		s.audit.fail(err)
		return
	}
	s.audit.addVersion(encoded, ts, old)
	switch {
	case old.commitTS > s.safePoint:
		s.MoreLater = true
	case s.foundVisible && ts == s.audit.named:
		// The key is broken, and reads still return this version.
		s.audit.fail(brokenf(encoded, "its state names version %d, which is not the newest", ts))
	case s.foundVisible:
		s.remove(k)
		if old.kind == versionLongValue {
			s.remove(timestampedKey(encoded, recordValue, old.startTS))
		}
	default:
		s.foundVisible = true
		if old.kind == versionDelete {
			s.deletion = bytes.Clone(k)
		}
	}
}

// visitState reports an old lock, and removes the state of a key that has no value and no activity
// after the safe point.
func (s *sweep) visitState(k, v []byte) {
	r := record{key: Decode(s.encoded), encoded: s.encoded, TxnKey: &ordealpb.TxnKey{}}
	if err := decodeState(s.encoded, v, r.TxnKey); err != nil {
		s.audit.fail(err)
		return
	}
	s.audit.addState(r.TxnKey)
	switch {
	case r.Lock != nil:
		s.MoreLater = true
		if r.Lock.GetLockVersion() <= s.locksUntil {
			s.Locks = append(s.Locks, r.lockInfo())
		}
	case r.ValueTs != 0:
	case r.isIdleSince(s.safePoint):
		// Another transaction may lock the key before this is applied.
		s.Ops = append(s.Ops, &ordealpb.Op{
			Kind:   ordealpb.Op_COMPARE_AND_DELETE,
			Key:    bytes.Clone(k),
			Expect: bytes.Clone(v),
		})
	default:
		s.MoreLater = true
	}
}

// isIdleSince reports whether every transaction that has ended on the key precedes the safe point.
func (r record) isIdleSince(safePoint uint64) bool {
	return r.CommitTs <= safePoint && (r.EndedTs == 0 || r.EndedTs < safePoint)
}

// flushDeletion removes a deletion marker after all the versions that it shadows. If the sweep
// stops in between, the next sweep removes the marker.
func (s *sweep) flushDeletion() {
	if s.deletion != nil {
		s.remove(s.deletion)
		s.deletion = nil
	}
}

func (s *sweep) remove(k []byte) {
	s.Ops = append(s.Ops, &ordealpb.Op{Kind: ordealpb.Op_DELETE, Key: bytes.Clone(k)})
}

// safePointError returns the error for a transaction that started before the safe point. The
// versions it should read, and the records it would conflict with, may have been collected.
func safePointError(start, safePoint uint64) *kvrpcpb.KeyError {
	return &kvrpcpb.KeyError{Abort: fmt.Sprintf("transaction %d started before GC safe point %d: "+
		"retry with a new transaction", start, safePoint)}
}

// CheckSafePoint returns an error response if req would lock keys for a transaction that started
// before the safe point, and nil otherwise.
func CheckSafePoint(req proto.Message, safePoint uint64) proto.Message {
	switch r := req.(type) {
	case *kvrpcpb.PrewriteRequest:
		if r.GetStartVersion() < safePoint {
			return &kvrpcpb.PrewriteResponse{
				Errors: []*kvrpcpb.KeyError{safePointError(r.GetStartVersion(), safePoint)},
			}
		}
	case *kvrpcpb.PessimisticLockRequest:
		if r.GetStartVersion() < safePoint {
			return &kvrpcpb.PessimisticLockResponse{
				Errors: []*kvrpcpb.KeyError{safePointError(r.GetStartVersion(), safePoint)},
			}
		}
	}
	return nil
}
