package mvcc

import (
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/wire"
)

// checkTxnStatus returns a transaction's status from its primary key. If the lock has expired, it
// rolls the transaction back to unblock waiters. Otherwise it pushes the transaction's minimum
// commit timestamp past the caller's start timestamp, so that the caller need not wait.
func (c *command) checkTxnStatus(req *kvrpcpb.CheckTxnStatusRequest) *kvrpcpb.CheckTxnStatusResponse {
	r := c.load(req.GetPrimaryKey())
	start := req.GetLockTs()
	if !r.isLockedBy(start) {
		return c.checkUnlockedPrimary(r, req)
	}
	// A secondary key may belong to a committed transaction. Older clients do not request the
	// check, although they too follow stale pessimistic locks to such a key (pingcap/tidb#42937).
	mustBePrimary := req.GetVerifyIsPrimary() || (r.isPrewrittenBy(start) && !c.layout.Lenient)
	if mustBePrimary && !r.isPrimary() {
		if !r.isPrewrittenBy(start) && !req.GetResolvingPessimisticLock() && !c.layout.Lenient {
			// The caller's lock is prewritten, and so names the final primary. This lock is the
			// stale one.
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

// checkSecondaryLocks returns an async commit's locks on the given keys, or its outcome. If a key
// is not prewritten, the transaction is rolled back there, so that a delayed prewrite cannot
// complete it.
func (c *command) checkSecondaryLocks(req *kvrpcpb.CheckSecondaryLocksRequest) *kvrpcpb.CheckSecondaryLocksResponse {
	resp := &kvrpcpb.CheckSecondaryLocksResponse{}
	size := 0
	start := req.GetStartVersion()
	for _, key := range req.GetKeys() {
		r := c.load(key)
		if !r.isPrewrittenBy(start) {
			commit, ended := c.loadOutcome(r, start)
			if !ended {
				c.finishTxn(r, start, 0)
			}
			return &kvrpcpb.CheckSecondaryLocksResponse{CommitTs: commit}
		}
		if size > detailBytesMax { // the caller has both from the primary lock
			r.Lock.PrimaryLock = nil
			r.Lock.Secondaries = nil
		}
		size += wire.Size(r.Lock)
		resp.Locks = append(resp.Locks, r.lockInfo())
	}
	return resp
}

// heartbeat extends the TTL of a transaction's primary lock, so that other clients do not roll back
// a long transaction. It never shortens the TTL.
func (c *command) heartbeat(req *kvrpcpb.TxnHeartBeatRequest) *kvrpcpb.TxnHeartBeatResponse {
	r := c.load(req.GetPrimaryLock())
	if !r.isLockedBy(req.GetStartVersion()) {
		return &kvrpcpb.TxnHeartBeatResponse{Error: &kvrpcpb.KeyError{TxnNotFound: &kvrpcpb.TxnNotFound{
			StartTs:    req.GetStartVersion(),
			PrimaryKey: req.GetPrimaryLock(),
		}}}
	}
	if req.GetAdviseLockTtl() > r.Lock.GetLockTtl() {
		r.Lock.LockTtl = req.GetAdviseLockTtl()
		c.save(r)
	}
	return &kvrpcpb.TxnHeartBeatResponse{LockTtl: r.Lock.GetLockTtl()}
}
