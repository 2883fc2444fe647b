package mvcc

import "ordeal/internal/proto/kvrpcpb"

// logicalBits is the width of a timestamp's logical part.
const logicalBits = 18

// physicalMillis returns the physical part of a timestamp, in milliseconds.
func physicalMillis(ts uint64) uint64 { return ts >> logicalBits }

// checkTxnStatus returns a transaction's status from its primary key. If the lock has expired, it
// rolls the transaction back to unblock waiters. Otherwise it pushes the transaction's minimum
// commit timestamp past the caller's start timestamp, so that the caller need not wait.
func (c *command) checkTxnStatus(req *kvrpcpb.CheckTxnStatusRequest) *kvrpcpb.CheckTxnStatusResponse {
	r := c.load(req.GetPrimaryKey())
	start := req.GetLockTs()
	if !r.isLockedBy(start) {
		return c.checkUnlockedPrimary(r, req)
	}
	// A secondary key may belong to a committed transaction. Older clients do not request the check,
	// although they too follow stale pessimistic locks to such a key (pingcap/tidb#42937).
	mustBePrimary := req.GetVerifyIsPrimary() || (r.isPrewrittenBy(start) && !c.layout.Lenient)
	if mustBePrimary && !r.isPrimary() {
		if !r.isPrewrittenBy(start) && !req.GetResolvingPessimisticLock() && !c.layout.Lenient {
			// The caller's lock is prewritten, and so names the final primary. This lock is the stale one.
			return c.checkUnlockedPrimary(r, req)
		}
		return &kvrpcpb.CheckTxnStatusResponse{Error: &kvrpcpb.KeyError{
			PrimaryMismatch: &kvrpcpb.PrimaryMismatch{LockInfo: r.lockInfo()},
		}}
	}

	lock := r.lockInfo()
	if lock.GetUseAsyncCommit() && !req.GetForceSyncCommit() {
		// The transaction may be committed already, which only its other keys can show.
		return &kvrpcpb.CheckTxnStatusResponse{LockTtl: lock.GetLockTtl(), LockInfo: lock}
	}

	if physicalMillis(start)+lock.GetLockTtl() < physicalMillis(req.GetCurrentTs()) {
		if req.GetResolvingPessimisticLock() && lock.GetLockType() == kvrpcpb.Op_PessimisticLock {
			c.unlock(r)
			return &kvrpcpb.CheckTxnStatusResponse{Action: kvrpcpb.Action_TTLExpirePessimisticRollback, LockInfo: lock}
		}
		c.finishTxn(r, start, 0)
		return &kvrpcpb.CheckTxnStatusResponse{Action: kvrpcpb.Action_TTLExpireRollback, LockInfo: lock}
	}

	// The transaction is still running. A caller of 0 is a writer, which has to wait for the lock.
	resp := &kvrpcpb.CheckTxnStatusResponse{LockTtl: lock.GetLockTtl(), LockInfo: lock}
	caller := req.GetCallerStartTs()
	minCommitTS := lock.GetMinCommitTs()
	readsSnapshot := caller != 0 && caller != latestTS
	if readsSnapshot && minCommitTS != 0 && caller >= minCommitTS {
		lock.MinCommitTs = max(caller+1, req.GetCurrentTs())
		r.Lock.MinCommitTs = lock.MinCommitTs
		c.save(r)
	}
	if caller == latestTS || (readsSnapshot && lock.GetMinCommitTs() > caller) {
		resp.Action = kvrpcpb.Action_MinCommitTSPushed
	}
	return resp
}

// checkUnlockedPrimary returns the status of a transaction that holds no valid lock on its primary.
func (c *command) checkUnlockedPrimary(r record, req *kvrpcpb.CheckTxnStatusRequest) *kvrpcpb.CheckTxnStatusResponse {
	commit, ok := c.loadOutcome(r, req.GetLockTs())
	switch {
	case ok:
		return &kvrpcpb.CheckTxnStatusResponse{CommitVersion: commit}
	case req.GetRollbackIfNotExist() && req.GetResolvingPessimisticLock():
		return &kvrpcpb.CheckTxnStatusResponse{Action: kvrpcpb.Action_LockNotExistDoNothing}
	case req.GetRollbackIfNotExist():
		c.finishTxn(r, req.GetLockTs(), 0)
		return &kvrpcpb.CheckTxnStatusResponse{Action: kvrpcpb.Action_LockNotExistRollback}
	}
	return &kvrpcpb.CheckTxnStatusResponse{Error: &kvrpcpb.KeyError{TxnNotFound: &kvrpcpb.TxnNotFound{
		StartTs:    req.GetLockTs(),
		PrimaryKey: req.GetPrimaryKey(),
	}}}
}
