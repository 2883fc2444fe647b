package apimodel

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	kv "ordeal/internal/kv/proto/kvrpcpb"
)

// This file models TiKV's variant of Percolator (Peng and Dabek, "Large-scale Incremental
// Processing Using Distributed Transactions and Notifications", OSDI 2010). A transaction is
// identified by its start timestamp. It locks its keys, with a prewrite and possibly a pessimistic
// lock before that, and then commits or rolls back each key. The state of its primary key decides
// the outcome for all others.

// latest is the timestamp that reads the newest version.
const latest = math.MaxUint64

// rolledBack takes the place of the commit timestamp in the outcome of a rollback, as in the API.
const rolledBack = 0

// transactional returns the response to a call of the transactional API. The keys of one command
// are evaluated against the state before the command, even if they repeat.
func (pr *Prediction) transactional() proto.Message {
	pr.require(!pr.hasFutureTimestamp(pr.call.ProtoReflect()), "a future timestamp")
	_, isKnownLevel := kv.IsolationLevel_name[int32(pr.call.GetContext().GetIsolationLevel())]
	pr.require(isKnownLevel || !IsRead(pr.call), "an unknown isolation level")
	switch r := pr.call.(type) {
	case *kv.GetRequest:
		return pr.get(r)
	case *kv.BatchGetRequest:
		pairs := pr.read(r.Keys, r.Version, r.Context, r.NeedCommitTs)
		return &kv.BatchGetResponse{Pairs: distinct(pairs)}
	case *kv.ScanRequest:
		return &kv.ScanResponse{Pairs: pr.scan(r, r.Version)}
	case *kv.ScanLockRequest:
		return pr.scanLock(r)
	case *kv.DeleteRangeRequest:
		return pr.deleteRange(r)
	case *kv.PrewriteRequest:
		return pr.prewrite(r)
	case *kv.PessimisticLockRequest:
		return pr.pessimisticLock(r)
	case *kv.PessimisticRollbackRequest:
		return pr.pessimisticRollback(r)
	case *kv.CommitRequest:
		return pr.commit(r)
	case *kv.BatchRollbackRequest:
		return pr.rollback(r)
	case *kv.ResolveLockRequest:
		return pr.resolveLock(r)
	case *kv.CheckTxnStatusRequest:
		return pr.checkTxnStatus(r)
	case *kv.CleanupRequest:
		return pr.cleanup(r)
	case *kv.CheckSecondaryLocksRequest:
		return pr.checkSecondaryLocks(r)
	case *kv.TxnHeartBeatRequest:
		return pr.heartbeat(r)
	}
	panic(fmt.Sprintf("apimodel: no model of %T", pr.call))
}

// hasFutureTimestamp reports whether m, which is the call or a part of it, has a timestamp that PD
// cannot have allocated. It finds timestamps by their names, so that it also covers new calls.
func (pr *Prediction) hasFutureTimestamp(m protoreflect.Message) (found bool) {
	_, isRollback := pr.call.(*kv.PessimisticRollbackRequest)
	fields := m.Descriptor().Fields()
	for i := 0; i < fields.Len() && !found; i++ {
		value := m.Get(fields.Get(i))
		switch name := string(fields.Get(i).Name()); {
		case name == "txn_infos", name == "for_update_ts_constraints":
			for n := range value.List().Len() {
				found = found || pr.hasFutureTimestamp(value.List().Get(n).Message())
			}
		case name == "max_commit_ts", name == "for_update_ts" && isRollback:
			// These are only limits.
		case name == "version", name == "max_version", name == "current_ts", name == "caller_start_ts":
			found = value.Uint() >= Unallocated && value.Uint() != latest
		case name == "txn", name == "status", strings.HasSuffix(name, "_version"), strings.HasSuffix(name, "_ts"):
			ts, isNumber := value.Interface().(uint64)
			found = isNumber && ts >= Unallocated
		}
	}
	return found
}

// get returns the value of one key, or the lock that blocks the read.
func (pr *Prediction) get(r *kv.GetRequest) *kv.GetResponse {
	pairs := pr.read([][]byte{r.Key}, r.Version, r.Context, r.NeedCommitTs)
	if len(pairs) == 0 {
		return &kv.GetResponse{NotFound: true}
	}
	p := pairs[0]
	return &kv.GetResponse{Error: p.Error, Value: p.Value, CommitTs: p.CommitTs}
}

// deleteRange removes the committed and the prewritten values in a range. Locks and outcomes
// remain, because they decide the fate of keys outside the range.
func (pr *Prediction) deleteRange(r *kv.DeleteRangeRequest) *kv.DeleteRangeResponse {
	keys := pr.wholeRange(r.StartKey, r.EndKey)
	if r.NotifyOnly {
		return &kv.DeleteRangeResponse{}
	}
	pr.InParts = pr.flaw == ""
	for _, key := range keys {
		k := pr.key(key)
		k.versions, k.pending = nil, nil
		if k.writes() {
			k.lock = proto.CloneOf(k.lock)
			k.lock.LockType = kv.Op_Lock
		}
		pr.Next.keys[string(key)] = k
	}
	return &kv.DeleteRangeResponse{}
}

// pessimisticRollback removes the transaction's pessimistic locks, unless they were taken after
// r.ForUpdateTs. It records no outcome, so the transaction may lock the keys again.
func (pr *Prediction) pessimisticRollback(r *kv.PessimisticRollbackRequest) *kv.PessimisticRollbackResponse {
	for _, key := range pr.keysOrRegion(r.Keys) {
		k := pr.key(key)
		held := k.isLockedBy(r.StartVersion) && k.isPessimistic()
		if held && k.lock.LockForUpdateTs <= r.ForUpdateTs {
			pr.setLock(key, nil, nil)
		}
	}
	return &kv.PessimisticRollbackResponse{}
}

// rollback rolls back all keys of the request, or none if the transaction has committed one of
// them.
func (pr *Prediction) rollback(r *kv.BatchRollbackRequest) *kv.BatchRollbackResponse {
	resp := &kv.BatchRollbackResponse{}
	for _, key := range r.Keys {
		pr.finish(key, r.StartVersion, rolledBack)
		committed := pr.key(key).outcomes[r.StartVersion] != 0
		if committed {
			resp.Error = failure("abort")
		}
	}
	pr.undoIf(resp.Error != nil)
	return resp
}

// heartbeat extends the TTL of a transaction's primary lock. It never shortens the TTL.
func (pr *Prediction) heartbeat(r *kv.TxnHeartBeatRequest) *kv.TxnHeartBeatResponse {
	k := pr.key(r.PrimaryLock)
	if !k.isLockedBy(r.StartVersion) {
		return &kv.TxnHeartBeatResponse{Error: failure("txn_not_found")}
	}
	lock := proto.CloneOf(k.lock)
	lock.LockTtl = max(lock.LockTtl, r.AdviseLockTtl)
	pr.setLock(r.PrimaryLock, lock, k.pending)
	return &kv.TxnHeartBeatResponse{LockTtl: lock.LockTtl}
}

// scanLock returns the locks in a range whose transactions started at or before r.MaxVersion. A
// limit of 0 means no limit.
func (pr *Prediction) scanLock(r *kv.ScanLockRequest) *kv.ScanLockResponse {
	resp := &kv.ScanLockResponse{}
	keys := pr.keyRange(r.StartKey, r.EndKey, false /* begins */, false /* ends */)
	for _, key := range keys {
		l := pr.key(key).lock
		belowLimit := r.Limit == 0 || len(resp.Locks) < int(r.Limit)
		if l != nil && l.LockVersion <= r.MaxVersion && belowLimit {
			resp.Locks = append(resp.Locks, l)
		}
	}
	return resp
}

// isLockedBy reports whether the transaction with the given start timestamp holds the key's lock.
func (k keyState) isLockedBy(start uint64) bool { return k.lock != nil && k.lock.LockVersion == start }

// isPessimistic reports whether the key has a lock that no prewrite has replaced yet.
func (k keyState) isPessimistic() bool { return k.lock.GetLockType() == kv.Op_PessimisticLock }

// isPrimary reports whether the key's lock names the key itself as its primary.
func (k keyState) isPrimary() bool { return bytes.Equal(k.lock.GetPrimaryLock(), k.lock.GetKey()) }

// refuses reports whether a commit timestamp is too low for the key's lock, whichever call brings
// it.
func (k keyState) refuses(commit uint64) bool {
	belowBound := k.isPrimary() && (commit < k.lock.MinCommitTs || commit <= k.lock.LockForUpdateTs)
	return !k.isPessimistic() && (commit <= k.committedAt || belowBound)
}

// writes reports whether committing the key's lock creates a version.
func (k keyState) writes() bool {
	return k.lock != nil && (k.lock.LockType == kv.Op_Put || k.lock.LockType == kv.Op_Del)
}

// undoIf discards the call's writes if it has failed.
func (pr *Prediction) undoIf(failed bool) {
	if failed {
		pr.Next = pr.before
	}
}

// keysOrRegion returns keys, or all keys of the region if there are none. Only TiKV's protocol
// supports the latter.
func (pr *Prediction) keysOrRegion(keys [][]byte) [][]byte {
	if len(keys) > 0 {
		return keys
	}
	// Only the timestamps of the parts are verified, and without locks there are no parts.
	pr.forbidIf(pr.hasFutureTimestamp(pr.call.ProtoReflect()))
	pr.optional = true
	pr.InParts = true
	return pr.keyRange(nil, nil, false /* begins */, false /* ends */)
}

// read returns a pair for each key that exists at ts or whose lock blocks the read.
func (pr *Prediction) read(keys [][]byte, ts uint64, c *kv.Context, needCommitTS bool) (pairs []*kv.KvPair) {
	for _, key := range keys {
		k := pr.key(key)
		v := k.at(ts)
		start := k.lock.GetLockVersion()
		// A lock matters if its transaction may still commit at or before ts. A read of the latest
		// version ignores the lock of a primary key, which shows that the transaction has not
		// committed, unless it uses async commit.
		mayCommitFirst := k.writes() && max(start, k.lock.MinCommitTs) <= ts
		resolved := slices.Contains(c.GetResolvedLocks(), start)
		latestOfPrimary := ts == latest && bytes.Equal(k.lock.GetPrimaryLock(), key) && !k.lock.GetUseAsyncCommit()
		readCommitted := c.GetIsolationLevel() == kv.IsolationLevel_RC
		ignoresLock := resolved || latestOfPrimary || readCommitted
		if mayCommitFirst && !ignoresLock {
			if !slices.Contains(c.GetCommittedLocks(), start) {
				pairs = append(pairs, &kv.KvPair{Key: key, Error: &kv.KeyError{Locked: k.lock}})
				continue
			}
			// The client knows that the transaction has committed, so it reads through the lock.
			v = version{value: k.pending, exists: k.lock.LockType == kv.Op_Put}
		}
		if !needCommitTS {
			v.ts = 0
		}
		if v.exists {
			pairs = append(pairs, &kv.KvPair{Key: key, Value: v.value, CommitTs: v.ts})
		}
	}
	return pairs
}

// setLock replaces the lock of a key and its pending value. A nil lock unlocks the key.
func (pr *Prediction) setLock(key []byte, lock *kv.LockInfo, pending []byte) {
	k := pr.key(key)
	k.lock = lock
	k.pending = pending
	pr.Next.keys[string(key)] = k
}

// finish records a transaction's outcome at a key, and commits or removes its lock. commit may be
// rolledBack. It forbids a commit timestamp that is not after the transaction's start and all
// earlier commits, unless the transaction has already committed with it.
func (pr *Prediction) finish(key []byte, start, commit uint64) {
	if commit != rolledBack {
		// A client obtains its commit timestamp after it has locked all keys.
		stale := commit <= max(start, pr.before.lastCommit)
		repeated := commit == pr.before.commits[start]
		pr.forbidIf(stale && !repeated)
	}
	pr.Next.keys[string(key)] = pr.recordOutcome(pr.key(key), start, commit)
}

// recordOutcome is like finish, but permits any timestamp, and returns the key's new state.
func (pr *Prediction) recordOutcome(k keyState, start, commit uint64) keyState {
	// The old map belongs to the state before the call.
	outcomes := map[uint64]uint64{}
	maps.Copy(outcomes, k.outcomes)
	outcomes[start] = commit
	k.outcomes = outcomes
	if commit != rolledBack {
		pr.Next.commits[start] = commit
		pr.Next.lastCommit = max(commit, pr.Next.lastCommit)
	}
	if k.isLockedBy(start) {
		if commit != rolledBack && k.writes() {
			v := version{ts: commit}
			if k.lock.LockType == kv.Op_Put {
				v = version{ts: commit, value: k.pending, exists: true}
			}
			k.versions = append(slices.Clip(k.versions), v)
		}
		if commit != rolledBack && !k.isPessimistic() {
			k.committedAt = commit
		}
		k.lock = nil
		k.pending = nil
	}
	return k
}

// checkSecondaryLocks returns the transaction's locks if it has prewritten all keys. Otherwise the
// first key without such a lock decides: the response has the commit timestamp of that key, or the
// key is rolled back so that a late prewrite fails.
func (pr *Prediction) checkSecondaryLocks(r *kv.CheckSecondaryLocksRequest) *kv.CheckSecondaryLocksResponse {
	resp := &kv.CheckSecondaryLocksResponse{}
	ended := false
	for _, key := range r.Keys {
		k := pr.key(key)
		switch {
		case ended:
			// The remaining keys are only validated.
		case k.isLockedBy(r.StartVersion) && !k.isPessimistic():
			resp.Locks = append(resp.Locks, k.lock)
		default:
			ended = true
			resp.Locks = nil
			resp.CommitTs = k.outcomes[r.StartVersion]
			if resp.CommitTs == 0 {
				pr.finish(key, r.StartVersion, rolledBack)
			}
		}
	}
	return resp
}

// commit commits all keys of the request or none, and reports the first error. Keys that the
// transaction has already committed are no error. If there are only such keys, the response has the
// earlier commit timestamp.
func (pr *Prediction) commit(r *kv.CommitRequest) *kv.CommitResponse {
	pr.require(r.CommitVersion > r.StartVersion, "a commit before the start")
	var keyErr *kv.KeyError
	var fresh uint64   // the commit timestamp, if this call commits a key
	var earlier uint64 // the commit timestamp of a key that was committed before
	for _, key := range r.Keys {
		k := pr.key(key)
		switch {
		case k.isLockedBy(r.StartVersion) && (r.CommitVersion < k.lock.MinCommitTs || k.refuses(r.CommitVersion)):
			keyErr = cmp.Or(keyErr, failure("commit_ts_expired"))
		case k.isLockedBy(r.StartVersion):
			pr.finish(key, r.StartVersion, r.CommitVersion)
			fresh = r.CommitVersion
		case k.outcomes[r.StartVersion] == 0:
			keyErr = cmp.Or(keyErr, failure("txn_lock_not_found"))
		default:
			earlier = k.outcomes[r.StartVersion]
		}
	}
	if fresh != 0 && earlier != 0 && fresh != earlier {
		keyErr = cmp.Or(keyErr, failure("abort"))
	}
	pr.undoIf(keyErr != nil)
	if keyErr != nil {
		return &kv.CommitResponse{Error: keyErr}
	}
	return &kv.CommitResponse{CommitVersion: cmp.Or(fresh, earlier)}
}

// resolveLock commits or rolls back the locks of the listed transactions, and leaves other keys
// unchanged. A status is a commit timestamp, or 0 for a rollback.
func (pr *Prediction) resolveLock(r *kv.ResolveLockRequest) *kv.ResolveLockResponse {
	ends := append(slices.Clone(r.TxnInfos), &kv.TxnInfo{Txn: r.StartVersion, Status: r.CommitVersion})
	for _, end := range ends {
		pr.require(end.Status == rolledBack || end.Status > end.Txn, "a commit before the start")
	}
	resp := &kv.ResolveLockResponse{}
	for _, key := range pr.keysOrRegion(r.Keys) {
		k := pr.key(key)
		i := slices.IndexFunc(ends, func(e *kv.TxnInfo) bool { return k.isLockedBy(e.Txn) })
		switch {
		case i < 0:
		case ends[i].Status != rolledBack && k.refuses(ends[i].Status):
			resp.Error = failure("commit_ts_expired")
			pr.forbidIf(pr.InParts) // the effect would depend on the division into parts
		default:
			pr.finish(key, ends[i].Txn, ends[i].Status)
		}
	}
	pr.undoIf(resp.Error != nil)
	return resp
}
