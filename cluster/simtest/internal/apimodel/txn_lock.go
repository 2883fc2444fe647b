package apimodel

import (
	"cmp"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	kv "ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/region"
)

// KeysMax is the maximum number of keys in a list of a transactional call.
const KeysMax = 16 << 10

// prewrite locks all keys of the request or none. Failed assertions are reported only if there is
// no other error. If the transaction has already committed one of the keys, the call succeeds
// without an effect.
func (pr *Prediction) prewrite(r *kv.PrewriteRequest) *kv.PrewriteResponse {
	pr.validatePrewrite(r)
	var errs, assertions []*kv.KeyError
	var fresh []string      // the keys that this call locks
	var held []*kv.LockInfo // the locks that were already prewritten
	var committedAt uint64
	for i, m := range r.Mutations {
		k := pr.key(m.Key)
		op := m.Op
		if op == kv.Op_Insert {
			op = kv.Op_Put
		}
		exists := k.at(latest).exists
		err := checkPrewrite(r, i, k)

		switch {
		case k.isLockedBy(r.StartVersion) && !k.isPessimistic():
			held = append(held, k.lock)
		case k.outcomes[r.StartVersion] != 0:
			committedAt = cmp.Or(committedAt, k.outcomes[r.StartVersion])
		case err != nil:
			errs = append(errs, err)
		case exists && (m.Op == kv.Op_Insert || m.Op == kv.Op_CheckNotExists):
			errs = append(errs, failure("already_exist"))
		case r.AssertionLevel == kv.AssertionLevel_Strict && !assertionHolds(m.Assertion, exists):
			assertions = append(assertions, failure("assertion_failed"))
		case op != kv.Op_CheckNotExists:
			// A client never locks further keys after it has committed one.
			pr.forbidIf(pr.before.commits[r.StartVersion] != 0)
			fresh = append(fresh, string(m.Key))
			pr.setLock(m.Key, &kv.LockInfo{
				Key:             m.Key,
				PrimaryLock:     r.PrimaryLock,
				LockVersion:     r.StartVersion,
				LockType:        op,
				TxnSize:         r.TxnSize,
				LockForUpdateTs: r.ForUpdateTs,
				LockTtl:         max(r.LockTtl, k.lock.GetLockTtl()),
				MinCommitTs:     max(r.MinCommitTs, k.lock.GetMinCommitTs()),
			}, m.Value)
		}
	}

	if errs == nil {
		errs = assertions
	}
	pr.undoIf(errs != nil || committedAt != 0)
	if committedAt != 0 {
		return granted(r.TryOnePc, r.UseAsyncCommit, committedAt)
	}
	resp := &kv.PrewriteResponse{Errors: errs}
	if errs == nil && (r.TryOnePc || r.UseAsyncCommit) {
		resp = pr.chooseCommit(r, fresh, held)
	}
	pr.forbidIf(errs == nil && pr.Next.mayCommitOutOfOrder(r.StartVersion))
	return resp
}

// validatePrewrite validates the parts of a prewrite that do not depend on the state.
func (pr *Prediction) validatePrewrite(r *kv.PrewriteRequest) {
	pr.require(pr.isValidKey(r.PrimaryLock) && r.StartVersion != 0, "an invalid primary key or start")
	// A pessimistic transaction has an action for each mutation.
	pr.require(r.ForUpdateTs == 0 || len(r.PessimisticActions) == len(r.Mutations), "a wrong number of pessimistic actions")
	var secondaries [][]byte // only an async commit has any
	if r.UseAsyncCommit {
		secondaries = r.Secondaries
	}
	for _, key := range secondaries {
		pr.require(pr.isValidKey(key), "an invalid secondary key")
		pr.forbidIf(!strings.HasPrefix(string(key), pr.before.prefix))
	}
	size := 0
	for _, m := range r.Mutations {
		size += len(m.Key) + len(m.Value)
		pr.require(len(m.Value) <= region.MaxValueSize, "an oversized value")
		_, knownOp := kv.Op_name[int32(m.Op)]
		pr.require(knownOp && m.Op != kv.Op_PessimisticLock, "a wrong kind of mutation")
	}
	pr.require(size <= region.BatchBytesMax && len(secondaries) <= KeysMax, "an oversized batch")
}

// assertionHolds reports whether a mutation's assertion agrees with the existence of its key.
func assertionHolds(a kv.Assertion, exists bool) bool {
	switch a {
	case kv.Assertion_Exist:
		return exists
	case kv.Assertion_NotExist:
		return !exists
	}
	return true
}

// checkPrewrite returns the error that keeps a transaction from locking the key of a mutation, or
// nil.
func checkPrewrite(r *kv.PrewriteRequest, mutation int, k keyState) *kv.KeyError {
	held := k.isLockedBy(r.StartVersion)
	action := kv.PrewriteRequest_DO_CONSTRAINT_CHECK
	if r.ForUpdateTs != 0 && mutation < len(r.PessimisticActions) {
		action = r.PessimisticActions[mutation]
	}
	_, finished := k.outcomes[r.StartVersion]
	changed := k.committedAt > r.StartVersion
	// A constraint demands that the transaction still holds the very lock that it has taken.
	violated := func(c *kv.PrewriteRequest_ForUpdateTSConstraint) bool {
		return int(c.Index) == mutation && (!held || k.lock.LockForUpdateTs != c.ExpectedForUpdateTs)
	}
	// A forced lock may be newer than r.ForUpdateTs. Its commit must be certain to follow the key's
	// last.
	covers := func(c *kv.PrewriteRequest_ForUpdateTSConstraint) bool { return c.ExpectedForUpdateTs >= k.committedAt }
	followsCommit := slices.Equal(k.lock.GetKey(), r.PrimaryLock) ||
		slices.ContainsFunc(r.ForUpdateTsConstraints, covers)

	switch {
	case slices.ContainsFunc(r.ForUpdateTsConstraints, violated):
		return failure("abort")
	case held && action == kv.PrewriteRequest_DO_PESSIMISTIC_CHECK && followsCommit:
		return nil
	case !held && action == kv.PrewriteRequest_DO_PESSIMISTIC_CHECK && (k.lock != nil || changed):
		return failure("abort")
	case k.lock != nil && !held:
		lock := proto.CloneOf(k.lock)
		if r.ForUpdateTs != 0 {
			lock.LockTtl = 0
		}
		return &kv.KeyError{Locked: lock}
	case action == kv.PrewriteRequest_DO_CONSTRAINT_CHECK && changed, finished:
		return failure("conflict")
	case changed && k.committedAt > r.ForUpdateTs:
		return failure("conflict")
	}
	return nil
}

// pessimisticLock locks all keys of the request or none. A commit after r.ForUpdateTs is a
// conflict, unless the request forces the lock, in which case the result reports that commit.
func (pr *Prediction) pessimisticLock(r *kv.PessimisticLockRequest) *kv.PessimisticLockResponse {
	pr.require(pr.isValidKey(r.PrimaryLock) && r.StartVersion != 0, "an invalid primary key or start")
	// Both responses are built, because any later key may still fail the call.
	resp := &kv.PessimisticLockResponse{}
	failed := &kv.PessimisticLockResponse{}
	force := r.WakeUpMode == kv.PessimisticLockWakeUpMode_WakeUpModeForceLock
	for _, m := range r.Mutations {
		k := pr.key(m.Key)
		pr.require(m.Op == kv.Op_PessimisticLock, "a wrong kind of mutation")
		_, finished := k.outcomes[r.StartVersion]
		v := k.at(latest)
		conflict := k.committedAt > r.ForUpdateTs
		result := &kv.PessimisticLockKeyResult{Existence: v.exists}
		if r.ReturnValues || conflict {
			result.Value = v.value
		}
		switch {
		case finished, k.isLockedBy(r.StartVersion) && !k.isPessimistic():
			failed.Errors = append(failed.Errors, failure("abort"))
		case k.lock != nil && !k.isLockedBy(r.StartVersion):
			failed.Errors = append(failed.Errors, &kv.KeyError{Locked: k.lock})
		case conflict && !force:
			failed.Errors = append(failed.Errors, failure("conflict"))
		case conflict:
			result.Type = kv.PessimisticLockKeyResultType_LockResultLockedWithConflict
			result.LockedWithConflictTs = k.committedAt
		case v.exists && m.Assertion == kv.Assertion_NotExist:
			failed.Errors = append(failed.Errors, failure("already_exist"))
		}

		if force {
			resp.Results = append(resp.Results, result)
			failed.Results = []*kv.PessimisticLockKeyResult{{Type: kv.PessimisticLockKeyResultType_LockResultFailed}}
		} else if r.ReturnValues || r.CheckExistence {
			resp.Values = append(resp.Values, result.Value)
			resp.NotFounds = append(resp.NotFounds, !v.exists)
		}
		if v.exists || !r.LockOnlyIfExists {
			pr.setLock(m.Key, &kv.LockInfo{
				Key:             m.Key,
				PrimaryLock:     r.PrimaryLock,
				LockVersion:     r.StartVersion,
				LockType:        kv.Op_PessimisticLock,
				LockTtl:         max(r.LockTtl, k.lock.GetLockTtl()),
				MinCommitTs:     max(r.MinCommitTs, k.lock.GetMinCommitTs()),
				LockForUpdateTs: max(r.ForUpdateTs, k.committedAt, k.lock.GetLockForUpdateTs()),
			}, nil)
		}
	}
	pr.undoIf(failed.Errors != nil)
	if failed.Errors != nil {
		return failed
	}
	return resp
}
