package apimodel

import (
	"google.golang.org/protobuf/proto"

	kv "ordeal/internal/kv/proto/kvrpcpb"
)

// hasExpired reports whether the TTL of the key's lock has passed at the timestamp now.
func (k keyState) hasExpired(now uint64) bool {
	// A timestamp without its logical bits is in milliseconds, like a TTL.
	const logicalBits = 18
	return k.lock.GetLockVersion()>>logicalBits+k.lock.GetLockTtl() < now>>logicalBits
}

// checkTxnStatus returns the state of a transaction according to its primary key. It rolls back a
// transaction whose lock has expired or, if the request allows it, is missing. A live transaction
// is made to commit after the caller's start, so that the caller can read past its locks.
func (pr *Prediction) checkTxnStatus(r *kv.CheckTxnStatusRequest) *kv.CheckTxnStatusResponse {
	k := pr.key(r.PrimaryKey)
	commit, finished := k.outcomes[r.LockTs]
	// A caller that has met a prewritten lock knows the primary better than a pessimistic lock
	// does.
	stale := r.VerifyIsPrimary && !r.ResolvingPessimisticLock && k.isPessimistic() && !k.isPrimary()
	held := k.isLockedBy(r.LockTs) && !stale
	expired := k.hasExpired(r.CurrentTs)
	switch {
	case !held && finished:
		return &kv.CheckTxnStatusResponse{CommitVersion: commit}
	case !held && !r.RollbackIfNotExist:
		return &kv.CheckTxnStatusResponse{Error: failure("txn_not_found")}
	case !held && r.ResolvingPessimisticLock:
		return &kv.CheckTxnStatusResponse{Action: kv.Action_LockNotExistDoNothing}
	case !held:
		pr.finish(r.PrimaryKey, r.LockTs, rolledBack)
		return &kv.CheckTxnStatusResponse{Action: kv.Action_LockNotExistRollback}
	case !k.isPrimary() && (r.VerifyIsPrimary || !k.isPessimistic()):
		return &kv.CheckTxnStatusResponse{Error: failure("primary_mismatch")}
	case k.lock.UseAsyncCommit && !r.ForceSyncCommit:
		// The transaction may have committed, so it can be neither rolled back nor pushed.
		return &kv.CheckTxnStatusResponse{LockTtl: k.lock.LockTtl, LockInfo: k.lock}
	case expired && r.ResolvingPessimisticLock && k.isPessimistic():
		pr.setLock(r.PrimaryKey, nil, nil)
		return &kv.CheckTxnStatusResponse{Action: kv.Action_TTLExpirePessimisticRollback, LockInfo: k.lock}
	case expired:
		pr.finish(r.PrimaryKey, r.LockTs, rolledBack)
		return &kv.CheckTxnStatusResponse{Action: kv.Action_TTLExpireRollback, LockInfo: k.lock}
	}

	// The transaction is alive.
	resp := &kv.CheckTxnStatusResponse{LockTtl: k.lock.LockTtl, LockInfo: proto.CloneOf(k.lock)}
	// A lock without a minimum commit timestamp belongs to a client that cannot be pushed.
	pushable := r.CallerStartTs != 0 && k.lock.MinCommitTs != 0
	if r.CallerStartTs == latest || pushable {
		resp.Action = kv.Action_MinCommitTSPushed
		if r.CallerStartTs != latest && r.CallerStartTs >= k.lock.MinCommitTs {
			resp.LockInfo.MinCommitTs = max(r.CallerStartTs+1, r.CurrentTs)
			pr.setLock(r.PrimaryKey, resp.LockInfo, k.pending)
		}
	}
	return resp
}

// cleanup rolls a transaction back at its primary key, unless it is alive or may have committed.
func (pr *Prediction) cleanup(r *kv.CleanupRequest) *kv.CleanupResponse {
	k := pr.key(r.Key)
	commit, finished := k.outcomes[r.StartVersion]
	held := k.isLockedBy(r.StartVersion)
	alive := r.CurrentTs != 0 && !k.hasExpired(r.CurrentTs)
	switch {
	case finished:
		return &kv.CleanupResponse{CommitVersion: commit}
	case held && !k.isPrimary() && !k.isPessimistic():
		return &kv.CleanupResponse{Error: failure("primary_mismatch")}
	case held && k.isPrimary() && (alive || k.lock.UseAsyncCommit):
		return &kv.CleanupResponse{Error: &kv.KeyError{Locked: k.lock}}
	}
	pr.finish(r.Key, r.StartVersion, rolledBack)
	return &kv.CleanupResponse{}
}
