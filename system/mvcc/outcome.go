package mvcc

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"

	"ordeal/internal/kv/proto/kvrpcpb"
)

// Any request may be repeated, or arrive after its transaction has ended. Whichever command ends a
// transaction at a key therefore records the outcome there, in the same writes that release the
// lock. A late prewrite then finds that outcome instead of locking the key again, and a late commit
// or rollback cannot contradict it.

// decodeOutcome returns the commit timestamp in one of a key's outcome records, or a [BrokenError].
func decodeOutcome(encoded, b []byte) (commit uint64, err error) {
	if len(b) != timestampLen {
		return 0, brokenf(encoded, "an outcome is malformed")
	}
	return binary.BigEndian.Uint64(b), nil
}

// loadOutcome returns a transaction's commit timestamp at a key, or 0 if it was rolled back. ok is
// false if no outcome is recorded.
func (c *command) loadOutcome(r record, start uint64) (commit uint64, ok bool) {
	if b, ok := c.read(timestampedKey(r.encoded, recordOutcome, start)); ok {
		commit, err := decodeOutcome(r.encoded, b)
		c.err = cmp.Or(c.err, err)
		return commit, true
	}
	// A version under its commit timestamp belongs to another transaction.
	if v, ok := c.readVersion(r, start); ok && v.underStart {
		return v.commitTS, true
	}
	return 0, false
}

// loadRecentOutcome is like loadOutcome for a transaction that started at or after the safe point.
// It usually needs no read.
func (c *command) loadRecentOutcome(r record, start uint64) (commit uint64, ok bool) {
	// A commit of this transaction would have raised CommitTs above start, and any other outcome
	// would have raised EndedTs to at least start.
	if start >= r.CommitTs && start > r.EndedTs {
		return 0, false
	}
	return c.loadOutcome(r, start)
}

// finishTxn records a transaction's outcome at a key and releases its lock, if it holds one. commit
// is 0 for a rollback. The outcome outlives the lock, so that a duplicate or delayed request
// of the transaction finds the decision. Only garbage collection removes it.
func (c *command) finishTxn(r record, start, commit uint64) {
	// EndedTs tells loadRecentOutcome about outcomes that CommitTs does not reveal.
	if commit == 0 || !r.isPrewrittenBy(start) {
		r.EndedTs = max(r.EndedTs, start)
	}
	isRecorded := false
	if r.isLockedBy(start) {
		if commit != 0 {
			isRecorded = c.commitValue(r, commit)
		} else if r.ValueApart {
			c.delete(timestampedKey(r.encoded, recordValue, start))
		}
		c.unlock(r)
	} else {
		c.save(r)
	}
	if !isRecorded {
		c.put(timestampedKey(r.encoded, recordOutcome, start), binary.BigEndian.AppendUint64(nil, commit))
	}
}

// commitValue turns the value stored in the lock into a committed version. It updates r's state,
// which the caller must save. A lock of type Lock creates no version, but still advances CommitTs
// and so conflicts with concurrent writers. commitValue reports whether the version also records
// the transaction's outcome.
func (c *command) commitValue(r record, commit uint64) (recordsOutcome bool) {
	if r.Lock.GetLockType() == kvrpcpb.Op_PessimisticLock {
		// The key is not part of the commit. A delayed request may have locked it after later
		// commits, which must stay the latest.
		return false
	}
	v := version{startTS: r.Lock.GetLockVersion(), commitTS: commit}
	// Others may commit the key between the start of a pessimistic transaction and its lock.
	isInOrder := max(r.CommitTs, c.layout.SafePoint) < v.startTS && v.startTS < commit
	v.underStart = isInOrder && !c.layout.isOriginal()
	r.CommitTs = commit
	r.StartTs = v.startTS
	switch r.Lock.GetLockType() {
	case kvrpcpb.Op_Put:
		r.ValueTs = commit
		v.kind = versionPut
		v.value = r.Value
		if r.ValueApart {
			v.kind = versionLongValue
		}
	case kvrpcpb.Op_Del:
		r.ValueTs = 0
		v.kind = versionDelete
	default:
		return false // a lock without a write creates no version
	}
	r.ValueStartTs = 0
	if v.underStart && v.kind != versionDelete {
		r.ValueStartTs = v.startTS
	}
	c.put(v.marshal(r.encoded))
	return v.underStart
}

// commit atomically commits the given keys. If all of them are already committed, the response
// carries the timestamp of that earlier commit. That timestamp can differ from the one in the
// request, because a client retries with a later timestamp after CommitTsExpired, and a duplicate
// of its first request may still arrive.
func (c *command) commit(req *kvrpcpb.CommitRequest) *kvrpcpb.CommitResponse {
	start := req.GetStartVersion()
	at := req.GetCommitVersion()
	// earlier is the commit timestamp of the keys that are already committed.
	var earlier uint64
	for _, key := range req.GetKeys() {
		r := c.load(key)
		if !r.isLockedBy(start) {
			if commit, ok := c.loadOutcome(r, start); ok && commit != 0 {
				earlier = commit
				continue // duplicate request, or another client resolved the lock
			}
			return c.failCommit(&kvrpcpb.KeyError{
				Retryable:       fmt.Sprintf("transaction %d has no lock on the key", start),
				TxnLockNotFound: &kvrpcpb.TxnLockNotFound{Key: key},
			})
		}
		lowest := max(r.Lock.GetMinCommitTs(), c.lowestCommit(r))
		if at < lowest {
			return c.failCommit(r.commitTooLowError(at, lowest))
		}
		c.finishTxn(r, start, at)
	}
	if len(c.writes) == 0 {
		at = earlier
	}
	if earlier != 0 && earlier != at && !c.layout.Lenient {
		return c.failCommit(committedError(start, earlier))
	}
	return &kvrpcpb.CommitResponse{CommitVersion: at}
}

// lowestCommit returns the lowest timestamp at which any command may commit the lock of r. The
// versions of a key must stay in the order of their commits.
//
// The lock's own bounds count only at the primary key. Once that key has committed, the others must
// be able to follow, and their last commits may be as late as the transaction's for_update_ts.
func (c *command) lowestCommit(r record) uint64 {
	if c.layout.Lenient || !r.isPrewrittenBy(r.Lock.GetLockVersion()) {
		return 0 // a pessimistic lock leaves no version
	}
	if r.isPrimary() {
		return max(r.CommitTs+1, r.Lock.GetLockForUpdateTs()+1, r.Lock.GetMinCommitTs())
	}
	return r.CommitTs + 1
}

// commitTooLowError returns the error for an attempt to commit the lock of r below the timestamp
// lowest.
func (r record) commitTooLowError(attempted, lowest uint64) *kvrpcpb.KeyError {
	return &kvrpcpb.KeyError{CommitTsExpired: &kvrpcpb.CommitTsExpired{
		StartTs:           r.Lock.GetLockVersion(),
		AttemptedCommitTs: attempted,
		Key:               r.key,
		MinCommitTs:       lowest,
	}}
}

// committedError returns the error for an attempt to give a committed transaction another outcome.
func committedError(start, commit uint64) *kvrpcpb.KeyError {
	return &kvrpcpb.KeyError{Abort: fmt.Sprintf("transaction %d was committed at %d", start, commit)}
}

// failCommit discards the command's writes and returns an error response.
func (c *command) failCommit(keyErr *kvrpcpb.KeyError) *kvrpcpb.CommitResponse {
	c.writes = nil
	return &kvrpcpb.CommitResponse{Error: keyErr}
}

// batchRollback rolls back the given keys. It records the rollback even if the transaction holds no
// lock, so that a delayed prewrite fails.
func (c *command) batchRollback(req *kvrpcpb.BatchRollbackRequest) *kvrpcpb.BatchRollbackResponse {
	start := req.GetStartVersion()
	for _, key := range req.GetKeys() {
		r := c.load(key)
		commit, ok := c.loadOutcome(r, start)
		if commit != 0 {
			c.writes = nil
			return &kvrpcpb.BatchRollbackResponse{Error: committedError(start, commit)}
		}
		if !ok {
			c.finishTxn(r, start, 0)
		}
	}
	return &kvrpcpb.BatchRollbackResponse{}
}

// resolveLock commits or rolls back the locks of one or more transactions according to their known
// outcomes. If a request lists a transaction twice, the first outcome in txn_infos counts. If a
// commit timestamp is too low for one of the locks, no lock is resolved.
func (c *command) resolveLock(req *kvrpcpb.ResolveLockRequest) *kvrpcpb.ResolveLockResponse {
	c.writes = slices.Grow(c.writes, typicalWrites*len(req.GetKeys()))
	commits := map[uint64]uint64{req.GetStartVersion(): req.GetCommitVersion()}
	for _, txn := range slices.Backward(req.GetTxnInfos()) {
		commits[txn.GetTxn()] = txn.GetStatus()
	}
	for _, key := range req.GetKeys() {
		r := c.load(key)
		commit, known := commits[r.Lock.GetLockVersion()]
		if !known || r.Lock == nil {
			continue
		}
		if lowest := c.lowestCommit(r); commit != 0 && commit < lowest {
			c.writes = nil
			return &kvrpcpb.ResolveLockResponse{Error: r.commitTooLowError(commit, lowest)}
		}
		c.finishTxn(r, r.Lock.GetLockVersion(), commit)
	}
	return &kvrpcpb.ResolveLockResponse{}
}
