package mvcc

import (
	"math"
	"slices"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/proto/kvrpcpb"
)

// logicalBits is the width of a timestamp's logical part.
const logicalBits = 18

// physicalMillis returns the physical part of a timestamp, in milliseconds.
func physicalMillis(ts uint64) uint64 { return ts >> logicalBits }

// latestTS is the timestamp for reading the latest committed version.
const latestTS = math.MaxUint64

// ReadTimestamp returns the timestamp at which req reads, so that no later commit may be at or
// below it. It returns 0 if there is none, as for a read of the latest version.
func ReadTimestamp(req proto.Message) (ts uint64) {
	switch r := req.(type) {
	case interface{ GetVersion() uint64 }:
		ts = r.GetVersion()
	case *kvrpcpb.ScanLockRequest: // garbage collection relies on having seen all earlier commits
		ts = r.GetMaxVersion()
	case *kvrpcpb.CheckTxnStatusRequest: // once a lock has expired, its other prewrites must fall back
		ts = r.GetCurrentTs()
		if ts == latestTS {
			ts = r.GetCallerStartTs()
		}
	case *kvrpcpb.PessimisticLockRequest: // it may reveal a key without locking it, or lose the lock
		ts = r.GetForUpdateTs()
	case *kvrpcpb.PrewriteRequest:
		if slices.ContainsFunc(r.GetMutations(), revealsExistence) {
			ts = r.GetStartVersion()
		}
	}
	return unlessLatest(ts)
}

// revealsExistence reports whether a mutation can show that its key exists, or does not, without
// locking it. An existence check never takes a lock, and an insert or an assertion takes none if it
// fails.
func revealsExistence(m *kvrpcpb.Mutation) bool {
	isCheck := m.GetOp() == kvrpcpb.Op_CheckNotExists || m.GetOp() == kvrpcpb.Op_Insert
	return isCheck || m.GetAssertion() != kvrpcpb.Assertion_None
}

// WriteTimestamp returns the highest timestamp in req that names its transaction or can enter a
// record, or 0 if req is a read. A commit timestamp that a store chooses exceeds the result by at
// most one, unless earlier reads or commits require a higher one.
func WriteTimestamp(req proto.Message) (ts uint64) {
	switch r := req.(type) {
	case *kvrpcpb.PrewriteRequest:
		return max(r.GetStartVersion(), r.GetForUpdateTs(), r.GetMinCommitTs())
	case *kvrpcpb.PessimisticLockRequest:
		return max(r.GetStartVersion(), r.GetForUpdateTs(), r.GetMinCommitTs())
	case *kvrpcpb.CommitRequest:
		return max(r.GetStartVersion(), r.GetCommitVersion())
	case *kvrpcpb.CheckTxnStatusRequest:
		// The other two can become the lock's minimum commit timestamp, except for latestTS: such a
		// caller pushes no lock, and at such a time every lock has expired; see lockTTLMax.
		return max(r.GetLockTs(), unlessLatest(r.GetCallerStartTs()), unlessLatest(r.GetCurrentTs()))
	case *kvrpcpb.ResolveLockRequest:
		for _, txn := range r.GetTxnInfos() {
			ts = max(ts, txn.GetTxn(), txn.GetStatus())
		}
		return max(ts, r.GetStartVersion(), r.GetCommitVersion())
	case interface{ GetStartVersion() uint64 }:
		return r.GetStartVersion()
	}
	return 0
}

// unlessLatest returns ts, or 0 if ts stands for the latest version.
func unlessLatest(ts uint64) uint64 {
	if ts == latestTS {
		return 0
	}
	return ts
}

// ClaimedTimestamp returns the timestamp that PD must have reached for req to be valid, or 0. A
// write may exceed an allocated timestamp by one, as minimum commit timestamps and the commit
// timestamps that stores choose usually do. No later transaction can start below such a timestamp.
//
// TestEveryTimestampIsClaimed fails for a new command or field until this function covers it.
func ClaimedTimestamp(req proto.Message) uint64 {
	prewrite, _ := req.(*kvrpcpb.PrewriteRequest)
	beforeWrite := max(WriteTimestamp(req), 1) - 1
	return max(ReadTimestamp(req), beforeWrite, ForcedLockTimestamp(prewrite))
}

// ForcedLockTimestamp returns the highest timestamp of the locks that req names, if that exceeds
// its for_update_ts, and otherwise 0. req may be nil.
//
// Such a lock was forced after a commit, whose timestamp a store may have chosen ahead of PD. The
// transaction's own commit timestamp is certain to be higher only if PD has passed it before the
// prewrite.
func ForcedLockTimestamp(req *kvrpcpb.PrewriteRequest) (ts uint64) {
	for _, lock := range req.GetForUpdateTsConstraints() {
		if lock.GetExpectedForUpdateTs() > req.GetForUpdateTs() {
			ts = max(ts, lock.GetExpectedForUpdateTs())
		}
	}
	return ts
}
