package apimodel

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"

	"google.golang.org/protobuf/proto"

	kv "ordeal/internal/proto/kvrpcpb"
	"ordeal/internal/proto/region"
)

// latest is the timestamp that reads the newest version.
const latest = math.MaxUint64

// transactional returns the response to a call of the transactional API. The keys of one command
// are evaluated against the state before the command, even if they repeat.
func (s *Step) transactional() proto.Message {
	switch r := s.call.(type) {
	case *kv.GetRequest:
		p := append(s.read([][]byte{r.Key}, r.Version, r.Context, r.NeedCommitTs), nil)[0]
		return &kv.GetResponse{NotFound: p == nil, Error: p.GetError(), Value: p.GetValue(), CommitTs: p.GetCommitTs()}
	case *kv.BatchGetRequest:
		return &kv.BatchGetResponse{Pairs: distinct(s.read(r.Keys, r.Version, r.Context, r.NeedCommitTs))}
	case *kv.ScanRequest:
		return &kv.ScanResponse{Pairs: s.scan(r, r.Version)}
	case *kv.ScanLockRequest:
		resp := &kv.ScanLockResponse{}
		for _, key := range s.keyRange(r.StartKey, r.EndKey, false, false) {
			if l := s.key(key).lock; l != nil && l.LockVersion <= r.MaxVersion && (r.Limit == 0 || len(resp.Locks) < int(r.Limit)) {
				resp.Locks = append(resp.Locks, l)
			}
		}
		return resp
	case *kv.DeleteRangeRequest:
		if keys := s.wholeRange(r.StartKey, r.EndKey); !r.NotifyOnly {
			s.remove(keys...)
		}
		return &kv.DeleteRangeResponse{}
	case *kv.PrewriteRequest:
		return s.prewrite(r)
	case *kv.PessimisticLockRequest:
		return s.pessimisticLock(r)
	case *kv.PessimisticRollbackRequest:
		for _, key := range s.keysOrRegion(r.Keys) {
			if k := s.key(key); k.isLockedBy(r.StartVersion) && k.isPessimistic() && k.lock.LockForUpdateTs <= r.ForUpdateTs {
				s.setLock(key, nil, nil)
			}
		}
		return &kv.PessimisticRollbackResponse{}
	case *kv.CommitRequest:
		return s.commit(r)
	case *kv.BatchRollbackRequest:
		resp := &kv.BatchRollbackResponse{}
		for _, key := range r.Keys {
			if s.finish(key, r.StartVersion, 0); s.key(key).outcomes[r.StartVersion] != 0 {
				resp.Error = failure("abort")
			}
		}
		s.undoIf(resp.Error != nil)
		return resp
	case *kv.ResolveLockRequest:
		return s.resolveLock(r)
	case *kv.CheckTxnStatusRequest:
		return s.checkTxnStatus(r)
	case *kv.CheckSecondaryLocksRequest:
		return s.checkSecondaryLocks(r)
	case *kv.TxnHeartBeatRequest:
		k := s.key(r.PrimaryLock)
		if !k.isLockedBy(r.StartVersion) {
			return &kv.TxnHeartBeatResponse{Error: failure("txn_not_found")}
		}
		lock := proto.CloneOf(k.lock)
		lock.LockTtl = max(lock.LockTtl, r.AdviseLockTtl)
		s.setLock(r.PrimaryLock, lock, k.pending)
		return &kv.TxnHeartBeatResponse{LockTtl: lock.LockTtl}
	}
	panic(fmt.Sprintf("apimodel: no model of %T", s.call))
}

func (k keyState) isLockedBy(start uint64) bool { return k.lock != nil && k.lock.LockVersion == start }
func (k keyState) isPessimistic() bool          { return k.lock.GetLockType() == kv.Op_PessimisticLock }

// writes reports whether committing the key's lock creates a version.
func (k keyState) writes() bool {
	return k.lock != nil && (k.lock.LockType == kv.Op_Put || k.lock.LockType == kv.Op_Del)
}

// undoIf discards the call's writes if it has failed.
func (s *Step) undoIf(failed bool) {
	if failed {
		s.Next = s.before
	}
}

// keysOrRegion returns keys, or all keys of the region if there are none. Only TiKV's protocol
// supports the latter.
func (s *Step) keysOrRegion(keys [][]byte) [][]byte {
	if len(keys) > 0 {
		return keys
	}
	s.optional, s.InParts = true, true
	return s.keyRange(nil, nil, false, false)
}

// read returns a pair for each key that exists at ts or whose lock blocks the read.
func (s *Step) read(keys [][]byte, ts uint64, c *kv.Context, needCommitTS bool) (pairs []*kv.KvPair) {
	for _, key := range keys {
		k := s.key(key)
		v, start := k.at(ts), k.lock.GetLockVersion()
		mayCommitFirst := k.writes() && max(start, k.lock.MinCommitTs) <= ts && !slices.Contains(c.GetResolvedLocks(), start) &&
			(ts != latest || !bytes.Equal(k.lock.PrimaryLock, key))
		if mayCommitFirst && c.GetIsolationLevel() != kv.IsolationLevel_RC {
			if !slices.Contains(c.GetCommittedLocks(), start) {
				pairs = append(pairs, &kv.KvPair{Key: key, Error: &kv.KeyError{Locked: k.lock}})
				continue
			}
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

func (s *Step) setLock(key []byte, lock *kv.LockInfo, pending []byte) {
	k := s.key(key)
	k.lock, k.pending = lock, pending
	s.Next.keys[string(key)] = k
}

// finish records a transaction's outcome at a key, and commits or removes its lock.
func (s *Step) finish(key []byte, start, commit uint64) {
	k, outcomes := s.key(key), map[uint64]uint64{}
	maps.Copy(outcomes, k.outcomes)
	k.outcomes, outcomes[start] = outcomes, commit
	if commit != 0 {
		// A client obtains its commit timestamp after it has locked all keys.
		s.Forbidden = s.Forbidden || commit <= max(start, s.before.lastCommit) && commit != s.before.commits[start]
		s.Next.commits[start], s.Next.lastCommit = commit, max(commit, s.Next.lastCommit)
	}
	if k.isLockedBy(start) {
		if commit != 0 && k.writes() {
			v := version{ts: commit}
			if k.lock.LockType == kv.Op_Put {
				v = version{commit, k.pending, true}
			}
			k.versions = append(slices.Clip(k.versions), v)
		}
		if commit != 0 && !k.isPessimistic() {
			k.committedAt = commit
		}
		k.lock, k.pending = nil, nil
	}
	s.Next.keys[string(key)] = k
}

func (s *Step) prewrite(r *kv.PrewriteRequest) *kv.PrewriteResponse {
	s.require(s.isValidKey(r.PrimaryLock) && (r.ForUpdateTs == 0 || len(r.PessimisticActions) == len(r.Mutations)))
	var errs, assertions []*kv.KeyError
	committed := false
	for i, m := range r.Mutations {
		k, op := s.key(m.Key), m.Op
		s.require(len(m.Value) <= region.MaxValueSize && op != kv.Op_PessimisticLock && kv.Op_name[int32(op)] != "")
		if op == kv.Op_Insert {
			op = kv.Op_Put
		}
		exists := k.at(latest).exists
		switch err := checkPrewrite(r, i, k); {
		case k.isLockedBy(r.StartVersion) && !k.isPessimistic():
		case k.outcomes[r.StartVersion] != 0:
			committed = true
		case err != nil:
			errs = append(errs, err)
		case exists && (m.Op == kv.Op_Insert || m.Op == kv.Op_CheckNotExists):
			errs = append(errs, failure("already_exist"))
		case r.AssertionLevel == kv.AssertionLevel_Strict &&
			(exists && m.Assertion == kv.Assertion_NotExist || !exists && m.Assertion == kv.Assertion_Exist):
			assertions = append(assertions, failure("assertion_failed"))
		case op != kv.Op_CheckNotExists:
			s.Forbidden = s.Forbidden || s.before.commits[r.StartVersion] != 0
			s.setLock(m.Key, &kv.LockInfo{
				Key: m.Key, PrimaryLock: r.PrimaryLock, LockVersion: r.StartVersion, LockType: op, TxnSize: r.TxnSize, LockForUpdateTs: r.ForUpdateTs,
				LockTtl: max(r.LockTtl, k.lock.GetLockTtl()), MinCommitTs: max(r.MinCommitTs, k.lock.GetMinCommitTs()),
			}, m.Value)
		}
	}
	if errs == nil {
		errs = assertions
	}
	if s.undoIf(errs != nil || committed); committed {
		errs = nil
	}
	return &kv.PrewriteResponse{Errors: errs}
}

func (s *Step) checkSecondaryLocks(r *kv.CheckSecondaryLocksRequest) *kv.CheckSecondaryLocksResponse {
	resp, ended := &kv.CheckSecondaryLocksResponse{}, false
	for _, key := range r.Keys {
		switch k := s.key(key); {
		case ended:
		case k.isLockedBy(r.StartVersion) && !k.isPessimistic():
			resp.Locks = append(resp.Locks, k.lock)
		default:
			if resp.Locks, resp.CommitTs, ended = nil, k.outcomes[r.StartVersion], true; resp.CommitTs == 0 {
				s.finish(key, r.StartVersion, 0)
			}
		}
	}
	return resp
}

// checkPrewrite returns the error that keeps a transaction from locking the key of a mutation, or
// nil.
func checkPrewrite(r *kv.PrewriteRequest, mutation int, k keyState) *kv.KeyError {
	action, held := kv.PrewriteRequest_DO_CONSTRAINT_CHECK, k.isLockedBy(r.StartVersion)
	if r.ForUpdateTs != 0 && mutation < len(r.PessimisticActions) {
		action = r.PessimisticActions[mutation]
	}
	_, finished := k.outcomes[r.StartVersion]
	switch changed := k.committedAt > r.StartVersion; {
	case slices.ContainsFunc(r.ForUpdateTsConstraints, func(c *kv.PrewriteRequest_ForUpdateTSConstraint) bool {
		return int(c.Index) == mutation && (!held || k.lock.LockForUpdateTs != c.ExpectedForUpdateTs)
	}):
		return failure("abort")
	case held:
	case action == kv.PrewriteRequest_DO_PESSIMISTIC_CHECK && (k.lock != nil || changed):
		return failure("abort")
	case k.lock != nil:
		lock := proto.CloneOf(k.lock)
		if r.ForUpdateTs != 0 {
			lock.LockTtl = 0
		}
		return &kv.KeyError{Locked: lock}
	case action == kv.PrewriteRequest_DO_CONSTRAINT_CHECK && changed, finished:
		return failure("conflict")
	}
	return nil
}

func (s *Step) pessimisticLock(r *kv.PessimisticLockRequest) *kv.PessimisticLockResponse {
	s.require(s.isValidKey(r.PrimaryLock))
	resp, failed := &kv.PessimisticLockResponse{}, &kv.PessimisticLockResponse{}
	force := r.WakeUpMode == kv.PessimisticLockWakeUpMode_WakeUpModeForceLock
	for _, m := range r.Mutations {
		k := s.key(m.Key)
		s.require(m.Op == kv.Op_PessimisticLock)
		_, finished := k.outcomes[r.StartVersion]
		v, conflict := k.at(latest), k.committedAt > r.ForUpdateTs
		result := &kv.PessimisticLockKeyResult{Existence: v.exists}
		if r.ReturnValues || conflict {
			result.Value = v.value
		}
		switch {
		case finished || k.isLockedBy(r.StartVersion) && !k.isPessimistic():
			failed.Errors = append(failed.Errors, failure("abort"))
		case k.lock != nil && !k.isLockedBy(r.StartVersion):
			failed.Errors = append(failed.Errors, &kv.KeyError{Locked: k.lock})
		case conflict && !force:
			failed.Errors = append(failed.Errors, failure("conflict"))
		case conflict:
			result.Type, result.LockedWithConflictTs = kv.PessimisticLockKeyResultType_LockResultLockedWithConflict, k.committedAt
		case v.exists && m.Assertion == kv.Assertion_NotExist:
			failed.Errors = append(failed.Errors, failure("already_exist"))
		}
		if force {
			resp.Results = append(resp.Results, result)
			failed.Results = []*kv.PessimisticLockKeyResult{{Type: kv.PessimisticLockKeyResultType_LockResultFailed}}
		} else if r.ReturnValues || r.CheckExistence {
			resp.Values, resp.NotFounds = append(resp.Values, result.Value), append(resp.NotFounds, !v.exists)
		}
		if v.exists || !r.LockOnlyIfExists {
			s.setLock(m.Key, &kv.LockInfo{
				Key: m.Key, PrimaryLock: r.PrimaryLock, LockVersion: r.StartVersion, LockType: kv.Op_PessimisticLock,
				LockTtl: max(r.LockTtl, k.lock.GetLockTtl()), MinCommitTs: max(r.MinCommitTs, k.lock.GetMinCommitTs()),
				LockForUpdateTs: max(r.ForUpdateTs, k.committedAt, k.lock.GetLockForUpdateTs()),
			}, nil)
		}
	}
	if s.undoIf(failed.Errors != nil); failed.Errors != nil {
		return failed
	}
	return resp
}

func (s *Step) commit(r *kv.CommitRequest) *kv.CommitResponse {
	s.require(r.CommitVersion > r.StartVersion)
	var err *kv.KeyError
	var now, earlier uint64
	for _, key := range r.Keys {
		switch k := s.key(key); {
		case k.isLockedBy(r.StartVersion) && r.CommitVersion < k.lock.MinCommitTs:
			err = cmp.Or(err, failure("commit_ts_expired"))
		case k.isLockedBy(r.StartVersion):
			s.finish(key, r.StartVersion, r.CommitVersion)
			now = r.CommitVersion
		case k.outcomes[r.StartVersion] == 0:
			err = cmp.Or(err, failure("txn_lock_not_found"))
		default:
			earlier = k.outcomes[r.StartVersion]
		}
	}
	if s.undoIf(err != nil); err != nil {
		return &kv.CommitResponse{Error: err}
	}
	return &kv.CommitResponse{CommitVersion: cmp.Or(now, earlier)}
}

func (s *Step) resolveLock(r *kv.ResolveLockRequest) *kv.ResolveLockResponse {
	ends := append(slices.Clone(r.TxnInfos), &kv.TxnInfo{Txn: r.StartVersion, Status: r.CommitVersion})
	for _, key := range s.keysOrRegion(r.Keys) {
		k := s.key(key)
		if i := slices.IndexFunc(ends, func(e *kv.TxnInfo) bool { return k.isLockedBy(e.Txn) }); i >= 0 {
			s.finish(key, ends[i].Txn, ends[i].Status)
		}
	}
	return &kv.ResolveLockResponse{}
}

func (s *Step) checkTxnStatus(r *kv.CheckTxnStatusRequest) *kv.CheckTxnStatusResponse {
	const logicalBits = 18
	k := s.key(r.PrimaryKey)
	commit, finished := k.outcomes[r.LockTs]
	held, expired := k.isLockedBy(r.LockTs), r.LockTs>>logicalBits+k.lock.GetLockTtl() < r.CurrentTs>>logicalBits
	switch {
	case !held && finished:
		return &kv.CheckTxnStatusResponse{CommitVersion: commit}
	case !held && !r.RollbackIfNotExist:
		return &kv.CheckTxnStatusResponse{Error: failure("txn_not_found")}
	case !held && r.ResolvingPessimisticLock:
		return &kv.CheckTxnStatusResponse{Action: kv.Action_LockNotExistDoNothing}
	case !held:
		s.finish(r.PrimaryKey, r.LockTs, 0)
		return &kv.CheckTxnStatusResponse{Action: kv.Action_LockNotExistRollback}
	case r.VerifyIsPrimary && !bytes.Equal(k.lock.PrimaryLock, r.PrimaryKey):
		return &kv.CheckTxnStatusResponse{Error: failure("primary_mismatch")}
	case expired && r.ResolvingPessimisticLock && k.isPessimistic():
		s.setLock(r.PrimaryKey, nil, nil)
		return &kv.CheckTxnStatusResponse{Action: kv.Action_TTLExpirePessimisticRollback, LockInfo: k.lock}
	case expired:
		s.finish(r.PrimaryKey, r.LockTs, 0)
		return &kv.CheckTxnStatusResponse{Action: kv.Action_TTLExpireRollback, LockInfo: k.lock}
	}
	resp := &kv.CheckTxnStatusResponse{LockTtl: k.lock.LockTtl, LockInfo: proto.CloneOf(k.lock)}
	// A lock without a minimum commit timestamp belongs to a client that cannot be pushed.
	if r.CallerStartTs == latest || r.CallerStartTs != 0 && k.lock.MinCommitTs != 0 {
		resp.Action = kv.Action_MinCommitTSPushed
		if r.CallerStartTs != latest && r.CallerStartTs >= k.lock.MinCommitTs {
			resp.LockInfo.MinCommitTs = max(r.CallerStartTs+1, r.CurrentTs)
			s.setLock(r.PrimaryKey, resp.LockInfo, k.pending)
		}
	}
	return resp
}
