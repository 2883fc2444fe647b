package mvcc

import (
	"bytes"
	"encoding/binary"
	"fmt"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/proto/kvrpcpb"
	"ordeal/internal/proto/ordealpb"
)

// Garbage is what a part of a region has that no transaction needs from the safe point on.
type Garbage struct {
	// Ops remove it. It stays garbage, however the region changes meanwhile.
	Ops []*ordealpb.Op
	// Locks are those of transactions that began up to a given timestamp.
	Locks []*kvrpcpb.LockInfo
	// Later says that a later safe point may find more, even if nothing is written meanwhile.
	Later bool
}

// FindGarbage looks through the records of a region, from one on. next is where it has stopped at BytesMax, nil at the end.
//
// Of each key the newest version up to the safe point stays, unless it is a deletion. The end of a transaction goes when the
// locks are resolved that the transaction may have left elsewhere: those of all that began up to the safe point must be.
func FindGarbage(r Region, from []byte, safePoint, locksUntil uint64) (g Garbage, next []byte, err error) {
	s := &sweep{safePoint: safePoint, locksUntil: locksUntil}
	if err := s.resume(r, from); err != nil {
		return g, nil, err
	}
	size := 0
	err = r.Scan(from, r.End, false, func(k, v []byte) bool {
		if size > r.BytesMax {
			next = bytes.Clone(k)
			return false
		}
		size += len(k) + len(v) + recordCost
		s.see(k, v)
		return true
	})
	if next == nil {
		s.endVersions()
	} else if s.deletion != nil {
		s.Later = true
	}
	return s.Garbage, next, err
}

// recordCost is what a sweep is charged for each record beside its bytes.
const recordCost = 64

// sweep goes through records in their order.
type sweep struct {
	Garbage
	safePoint, locksUntil uint64
	// encoded is the key that the records belong to. found says that its newest version up to the safe point has come, and
	// deletion is that one if it is a deletion.
	encoded, deletion []byte
	found             bool
}

// resume finds out what the sweep would know if it had begun with the first record of the key.
func (s *sweep) resume(r Region, from []byte) error {
	if len(from) == 0 || IsBorder(from) {
		return nil
	}
	encoded, kind, ts := splitRecord(from)
	s.encoded = bytes.Clone(encoded)
	if kind != recordVersion || ts >= s.safePoint {
		return nil
	}
	return r.Scan(timeKey(encoded, recordVersion, s.safePoint), from, false, func(_, _ []byte) bool {
		s.found = true
		return false
	})
}

func (s *sweep) see(k, v []byte) {
	encoded, kind, ts := splitRecord(k)
	if !bytes.Equal(encoded, s.encoded) {
		s.endVersions()
		s.encoded, s.found = bytes.Clone(encoded), false
	}
	switch kind {
	case recordState:
		s.seeState(k, v)
	case recordVersion:
		switch {
		case ts > s.safePoint:
			s.Later = true
		case s.found:
			s.remove(k)
			if old := readVersion(v); old.kind == versionApart {
				s.remove(timeKey(encoded, recordValue, old.startTS))
			}
		default:
			if s.found = true; readVersion(v).kind == versionDelete {
				s.deletion = bytes.Clone(k)
			}
		}
	case recordEnd:
		s.endVersions()
		if ts < s.safePoint && binary.BigEndian.Uint64(v) <= s.safePoint {
			s.remove(k)
		} else {
			s.Later = true
		}
	}
}

func (s *sweep) seeState(k, v []byte) {
	r := record{key: Decode(s.encoded), encoded: s.encoded, TxnKey: readState(v)}
	switch {
	case r.Lock != nil:
		s.Later = true
		if r.Lock.GetLockVersion() <= s.locksUntil {
			s.Locks = append(s.Locks, r.lockInfo())
		}
	case r.ValueTs != 0:
	case r.CommitTs <= s.safePoint:
		// Another transaction may lock the key before this is applied.
		s.Ops = append(s.Ops, &ordealpb.Op{Kind: ordealpb.Op_COMPARE_AND_DELETE, Key: bytes.Clone(k), Expect: bytes.Clone(v)})
	default:
		s.Later = true
	}
}

// endVersions removes a deletion after all that it hides. If the sweep stops between the two, the next one removes it.
func (s *sweep) endVersions() {
	if s.deletion != nil {
		s.remove(s.deletion)
		s.deletion = nil
	}
}

func (s *sweep) remove(k []byte) {
	s.Ops = append(s.Ops, &ordealpb.Op{Kind: ordealpb.Op_DELETE, Key: bytes.Clone(k)})
}

// tooOld is the error for a transaction that began before the safe point: versions that it should see may be missing, and so
// may what stops it from writing.
func tooOld(start, safePoint uint64) *kvrpcpb.KeyError {
	return &kvrpcpb.KeyError{Abort: fmt.Sprintf("transaction %d began before the safe point %d: old versions are kept for a "+
		"limited time only", start, safePoint)}
}

// Refuse answers a command that would lock keys for a transaction from before the safe point; it returns nil for others.
func Refuse(call proto.Message, safePoint uint64) proto.Message {
	switch r := call.(type) {
	case *kvrpcpb.PrewriteRequest:
		if r.GetStartVersion() < safePoint {
			return &kvrpcpb.PrewriteResponse{Errors: []*kvrpcpb.KeyError{tooOld(r.GetStartVersion(), safePoint)}}
		}
	case *kvrpcpb.PessimisticLockRequest:
		if r.GetStartVersion() < safePoint {
			return &kvrpcpb.PessimisticLockResponse{Errors: []*kvrpcpb.KeyError{tooOld(r.GetStartVersion(), safePoint)}}
		}
	}
	return nil
}
