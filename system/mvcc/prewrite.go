package mvcc

import (
	"fmt"
	"slices"

	"ordeal/internal/proto/kvrpcpb"
)

// prewrite atomically locks the given keys.
//
// Clients may request one-phase or async commit. The response has no min_commit_ts, which makes
// them fall back to two-phase commit.
func (c *command) prewrite(req *kvrpcpb.PrewriteRequest) *kvrpcpb.PrewriteResponse {
	resp := &kvrpcpb.PrewriteResponse{}
	for i, m := range req.GetMutations() {
		r, action := c.load(m.GetKey()), kvrpcpb.PrewriteRequest_DO_CONSTRAINT_CHECK
		if req.GetForUpdateTs() != 0 {
			action = req.GetPessimisticActions()[i]
		}
		old := r.Lock
		if !r.isLockedBy(req.GetStartVersion()) {
			old = nil
		} else if old.GetLockType() != kvrpcpb.Op_PessimisticLock {
			continue // duplicate request
		}
		if why := c.checkPrewrite(r, req, i, action); why != nil {
			resp.Errors = append(resp.Errors, why)
			continue
		}
		if m.GetOp() == kvrpcpb.Op_CheckNotExists {
			continue
		}
		kind := m.GetOp()
		if kind == kvrpcpb.Op_Insert {
			kind = kvrpcpb.Op_Put
		}
		if r.Value, r.ValueApart = m.GetValue(), len(m.GetValue()) > shortValueMax; r.ValueApart {
			c.put(timestampedKey(r.encoded, recordValue, req.GetStartVersion()), r.Value)
			r.Value = nil
		}
		r.Lock = &kvrpcpb.LockInfo{
			PrimaryLock: req.GetPrimaryLock(), LockVersion: req.GetStartVersion(),
			LockTtl: max(req.GetLockTtl(), old.GetLockTtl()), MinCommitTs: max(req.GetMinCommitTs(), old.GetMinCommitTs()),
			TxnSize: req.GetTxnSize(), LockType: kind, LockForUpdateTs: req.GetForUpdateTs(),
		}
		c.save(r)
	}
	if len(resp.GetErrors()) > 0 {
		c.writes = nil
	}
	// An assertion on one key may fail only because the lock on another was lost, so other errors
	// take precedence.
	failed := func(e *kvrpcpb.KeyError) bool { return e.GetAssertionFailed() != nil }
	if others := slices.DeleteFunc(slices.Clone(resp.GetErrors()), failed); len(others) > 0 {
		resp.Errors = others
	}
	return resp
}

// lockNotFoundError returns the error for a transaction that has lost a pessimistic lock. Clients match the
// prefix of the message.
func lockNotFoundError(start uint64) *kvrpcpb.KeyError {
	return &kvrpcpb.KeyError{Abort: fmt.Sprintf("pessimistic lock not found: transaction %d no longer holds the lock", start)}
}

// checkPrewrite returns the error that prevents a transaction from prewriting a mutation, or nil. The
// transaction may hold a pessimistic lock on the key.
func (c *command) checkPrewrite(r record, req *kvrpcpb.PrewriteRequest, mutation int,
	action kvrpcpb.PrewriteRequest_PessimisticAction) *kvrpcpb.KeyError {
	start, m := req.GetStartVersion(), req.GetMutations()[mutation]
	for _, want := range req.GetForUpdateTsConstraints() {
		if int(want.GetIndex()) == mutation && (!r.isLockedBy(start) || r.Lock.GetLockForUpdateTs() != want.GetExpectedForUpdateTs()) {
			return lockNotFoundError(start) // another transaction may have committed between the two locks
		}
	}
	if !r.isLockedBy(start) {
		// Losing a pessimistic lock is harmless if the key has had no commit since the transaction
		// started.
		mustBeLocked := action == kvrpcpb.PrewriteRequest_DO_PESSIMISTIC_CHECK
		if mustBeLocked && (r.Lock != nil || r.CommitTs > start) {
			return lockNotFoundError(start)
		}
		if r.Lock != nil {
			why := r.lockedError()
			if req.GetForUpdateTs() != 0 {
				why.Locked.LockTtl = 0 // as in TiKV: the client checks the primary without waiting
			}
			return why
		}
		if action == kvrpcpb.PrewriteRequest_DO_CONSTRAINT_CHECK && r.CommitTs > start {
			return r.writeConflictError(start, req.GetPrimaryLock(), kvrpcpb.WriteConflict_Optimistic)
		}
		if _, ok := c.loadOutcome(r, start); ok {
			return r.writeConflictError(start, req.GetPrimaryLock(), kvrpcpb.WriteConflict_SelfRolledBack)
		}
	}
	exists := r.ValueTs != 0
	if exists && (m.GetOp() == kvrpcpb.Op_Insert || m.GetOp() == kvrpcpb.Op_CheckNotExists) {
		return &kvrpcpb.KeyError{AlreadyExist: &kvrpcpb.AlreadyExist{Key: m.GetKey()}}
	}
	if req.GetAssertionLevel() == kvrpcpb.AssertionLevel_Strict &&
		(exists && m.GetAssertion() == kvrpcpb.Assertion_NotExist || !exists && m.GetAssertion() == kvrpcpb.Assertion_Exist) {
		return c.assertionFailed(r, start, m)
	}
	return nil
}

// writeConflictError returns a write conflict error.
func (r record) writeConflictError(start uint64, primary []byte, why kvrpcpb.WriteConflict_Reason) *kvrpcpb.KeyError {
	return &kvrpcpb.KeyError{Conflict: &kvrpcpb.WriteConflict{
		StartTs: start, ConflictTs: r.StartTs, ConflictCommitTs: r.CommitTs, Key: r.key, Primary: primary, Reason: why,
	}}
}

func (c *command) assertionFailed(r record, start uint64, m *kvrpcpb.Mutation) *kvrpcpb.KeyError {
	failed := &kvrpcpb.AssertionFailed{
		StartTs: start, Key: m.GetKey(), Assertion: m.GetAssertion(), ExistingCommitTs: r.ValueTs,
	}
	if b, ok := c.read(timestampedKey(r.encoded, recordVersion, r.ValueTs)); ok {
		failed.ExistingStartTs = decodeVersion(b).startTS
	}
	return &kvrpcpb.KeyError{AssertionFailed: failed}
}

// physicalMillis returns the physical part of a timestamp, in milliseconds.
func physicalMillis(ts uint64) uint64 { return ts >> 18 }

// checkTxnStatus returns a transaction's status from its primary key. If the lock has expired, it
// rolls the transaction back to unblock waiters. Otherwise it pushes the transaction's minimum
// commit timestamp past the caller's start timestamp, so that the caller need not wait.
func (c *command) checkTxnStatus(req *kvrpcpb.CheckTxnStatusRequest) *kvrpcpb.CheckTxnStatusResponse {
	r, start := c.load(req.GetPrimaryKey()), req.GetLockTs()
	if !r.isLockedBy(start) {
		return c.checkUnlockedPrimary(r, req)
	}
	if req.GetVerifyIsPrimary() && string(r.Lock.GetPrimaryLock()) != string(req.GetPrimaryKey()) {
		return &kvrpcpb.CheckTxnStatusResponse{Error: &kvrpcpb.KeyError{
			PrimaryMismatch: &kvrpcpb.PrimaryMismatch{LockInfo: r.lockInfo()},
		}}
	}
	lock := r.lockInfo()
	if physicalMillis(start)+lock.GetLockTtl() < physicalMillis(req.GetCurrentTs()) {
		if req.GetResolvingPessimisticLock() && lock.GetLockType() == kvrpcpb.Op_PessimisticLock {
			c.unlock(r)
			return &kvrpcpb.CheckTxnStatusResponse{Action: kvrpcpb.Action_TTLExpirePessimisticRollback, LockInfo: lock}
		}
		c.finishTxn(r, start, 0)
		return &kvrpcpb.CheckTxnStatusResponse{Action: kvrpcpb.Action_TTLExpireRollback, LockInfo: lock}
	}
	resp := &kvrpcpb.CheckTxnStatusResponse{LockTtl: lock.GetLockTtl(), LockInfo: lock}
	caller := req.GetCallerStartTs()
	if minCommitTS := lock.GetMinCommitTs(); minCommitTS != 0 && caller != 0 && caller != latestTS && caller >= minCommitTS {
		lock.MinCommitTs = max(caller+1, req.GetCurrentTs())
		r.Lock.MinCommitTs = lock.MinCommitTs
		c.save(r)
	}
	if caller == latestTS || caller != 0 && lock.GetMinCommitTs() > caller {
		resp.Action = kvrpcpb.Action_MinCommitTSPushed
	}
	return resp
}

// checkUnlockedPrimary returns the status of a transaction that holds no lock on its primary.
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
		StartTs: req.GetLockTs(), PrimaryKey: req.GetPrimaryKey(),
	}}}
}
