package kvclient

import (
	"ordeal/internal/proto/kvrpcpb"
	"ordeal/internal/proto/wire"
)

// handleReadLock handles a lock that blocks a read, by resolving it, bypassing it or waiting.
func (t *Txn) handleReadLock(e *kvrpcpb.KeyError) error {
	lock := e.GetLocked()
	if lock == nil {
		return txnError(e)
	}
	resolved, later, err := t.resolve(lock, t.readTS)
	if later {
		t.bypassed = append(t.bypassed, lock.GetLockVersion())
	} else if !resolved {
		t.o.c.p.Sleep(lockPollInterval)
	}
	return err
}

// resolve determines the status of the lock's transaction from its primary key, and resolves the
// lock if that transaction has ended. If the transaction is still running, the result later reports
// whether it will commit after the read timestamp given by reader. Writers pass 0 for that
// timestamp.
func (t *Txn) resolve(l *kvrpcpb.LockInfo, reader uint64) (resolved, later bool, err error) {
	now, err := t.timestamp()
	if err != nil {
		return false, false, err
	}
	status, err := t.checkTxnStatus(l, reader, now)
	stillLocked := status.GetLockInfo() != nil && status.GetAction() == kvrpcpb.Action_NoAction
	running := status.GetLockTtl() > 0 || stillLocked
	if err != nil || running || status.GetError() != nil {
		return false, status.GetAction() == kvrpcpb.Action_MinCommitTSPushed, err
	}

	if l.GetLockType() != kvrpcpb.Op_PessimisticLock {
		err = t.resolveLocks(l.GetLockVersion(), status.GetCommitVersion(), [][]byte{l.GetKey()})
		return true, false, err
	}
	// A pessimistic lock holds no value, so there is nothing to commit.
	err = t.sendCommand([][]byte{l.GetKey()}, func(p regionCall) wire.Call {
		return &kvrpcpb.PessimisticRollbackRequest{
			Context:      p.ctx,
			StartVersion: l.GetLockVersion(),
			ForUpdateTs:  l.GetLockForUpdateTs(),
			Keys:         p.keys,
		}
	}, nil)
	return true, false, err
}

// checkTxnStatus checks the transaction's status at the lock's primary key, and rolls the
// transaction back if it has expired as of the timestamp in the now argument. An error in the
// response means that the primary is not locked yet. If that timestamp is latestTS, the transaction
// is rolled back permanently even if it holds only pessimistic locks. Otherwise the transaction may
// acquire its pessimistic locks again.
func (t *Txn) checkTxnStatus(l *kvrpcpb.LockInfo, reader, now uint64) (*kvrpcpb.CheckTxnStatusResponse, error) {
	expired := func(l *kvrpcpb.LockInfo) bool {
		startMillis := l.GetLockVersion() >> logicalBits
		nowMillis := now >> logicalBits
		return startMillis+l.GetLockTtl() < nowMillis
	}
	for twoPhase := false; ; twoPhase = true {
		p, _, err := t.send([][]byte{l.GetPrimaryLock()}, true /* command */, func(p regionCall) wire.Call {
			return &kvrpcpb.CheckTxnStatusRequest{
				Context:                  p.ctx,
				PrimaryKey:               l.GetPrimaryLock(),
				LockTs:                   l.GetLockVersion(),
				CallerStartTs:            reader,
				CurrentTs:                now,
				RollbackIfNotExist:       expired(l),
				ForceSyncCommit:          twoPhase,
				ResolvingPessimisticLock: l.GetLockType() == kvrpcpb.Op_PessimisticLock && now != latestTS,
			}
		})

		status := p.GetTxn().GetCheckTxnStatus()
		if err != nil {
			return status, err
		}
		if e := status.GetError(); e != nil && e.GetTxnNotFound() == nil {
			return status, txnError(e)
		}
		primary := status.GetLockInfo()
		if twoPhase || !primary.GetUseAsyncCommit() || !expired(primary) {
			return status, nil
		}
		// An async commit has expired, and its secondary keys decide the outcome. If one of them
		// fell back to two phases, the next iteration lets the primary decide.
		found, err := t.checkLocks(l.GetLockVersion(), primary.GetSecondaries(), primary.GetMinCommitTs())
		if err != nil {
			return nil, err
		}
		if !found.twoPhase {
			err := t.resolveLocks(l.GetLockVersion(), found.commit, [][]byte{primary.GetKey()})
			return &kvrpcpb.CheckTxnStatusResponse{CommitVersion: found.commit}, err
		}
	}
}

// lockState is the state of a transaction that tried one-phase or async commit, as its keys show
// it.
type lockState struct {
	// twoPhase is set if all keys are locked, but a store has declined. The primary then decides.
	twoPhase bool
	// commit is otherwise the commit timestamp, or 0 if the transaction is rolled back.
	commit uint64
	// ended is set if a key has recorded the outcome.
	ended bool
	// collected is set if a transaction that seems rolled back may have committed long ago.
	collected bool
}

// checkLocks decides a transaction that has locked all but the given keys. minCommitTS is the lower
// bound on its commit timestamp that those other locks have set.
func (t *Txn) checkLocks(start uint64, keys [][]byte, minCommitTS uint64) (found lockState, err error) {
	build := func(p regionCall) wire.Call {
		return &kvrpcpb.CheckSecondaryLocksRequest{Context: p.ctx, StartVersion: start, Keys: p.keys}
	}
	found.commit = minCommitTS
	for len(keys) > 0 {
		var p regionCall
		p, keys, err = t.send(keys, true /* command */, build)
		if err != nil {
			return found, err
		}
		resp := p.GetTxn().GetCheckSecondaryLocks()
		if len(resp.GetLocks()) == 0 {
			return lockState{commit: resp.GetCommitTs(), ended: true, collected: resp.GetError() != nil}, nil
		}
		for _, l := range resp.GetLocks() {
			found.twoPhase = found.twoPhase || !l.GetUseAsyncCommit()
			found.commit = max(found.commit, l.GetMinCommitTs())
		}
	}
	return found, nil
}

// resolveLocks commits a transaction's locks on keys at the given commit timestamp, or rolls them
// back if that timestamp is 0.
func (t *Txn) resolveLocks(start, commit uint64, keys [][]byte) error {
	return t.sendCommand(keys, func(p regionCall) wire.Call {
		return &kvrpcpb.ResolveLockRequest{Context: p.ctx, StartVersion: start, CommitVersion: commit, Keys: p.keys}
	}, nil)
}
