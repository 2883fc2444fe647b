package mvcc

import (
	"bytes"
	"fmt"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/proto/kvrpcpb"
)

// A commit timestamp that the store chooses must exceed that of every read that has missed the
// transaction, or the read would not be repeatable. Only the leader knows those reads, but all
// replicas must compute the same result. The leader therefore writes its maximum read timestamp
// into the log entry. A later read waits until that entry is applied, so the store needs no table
// of locks in memory. After an election or a merge, the leader does not know the earlier reads. It
// first obtains a timestamp from PD, and falls back to two phases if PD is slow.

// prewrite atomically locks the given keys, or commits them if the request is for a one-phase
// commit.
//
// For one-phase and async commit, the store chooses the commit timestamp. The request's
// min_commit_ts must then exceed every read of its keys; see ChooseAbove.
func (c *command) prewrite(req *kvrpcpb.PrewriteRequest) *kvrpcpb.PrewriteResponse {
	start := req.GetStartVersion()
	var errs, assertions keyErrors
	fresh := make([]record, 0, len(req.GetMutations())) // the keys that this request locks
	// commit is the timestamp for the fresh locks.
	commit := RequestedCommit(req)
	// minCommitTS is the bound that earlier locks have set.
	minCommitTS := start + 1
	onePhase := req.GetTryOnePc()
	async := req.GetUseAsyncCommit()
	for i, m := range req.GetMutations() {
		r := c.load(m.GetKey())
		if r.isPrewrittenBy(start) { // duplicate request
			onePhase = false
			async = async && r.Lock.GetUseAsyncCommit()
			minCommitTS = max(minCommitTS, r.Lock.GetMinCommitTs())
			continue
		}
		committedAt, ended := c.loadRecentOutcome(r, start)
		if committedAt != 0 { // duplicate request, whose client may not know that it has committed
			return prewriteResponse(req, true /* onePhase */, true /* async */, committedAt)
		}
		keyErr := c.checkPrewrite(r, req, i, ended)
		switch {
		case keyErr.GetAssertionFailed() != nil:
			assertions.add(keyErr)
		case keyErr != nil:
			errs.add(keyErr)
		case m.GetOp() != kvrpcpb.Op_CheckNotExists:
			r.Lock = newLock(req, m, r.Lock)
			r.Value = m.GetValue()
			fresh = append(fresh, r)
			commit = max(commit, r.Lock.MinCommitTs, r.CommitTs+1)
		}
	}

	// An assertion on one key may fail only because the lock on another was lost, so other errors
	// take precedence.
	if errs.list == nil {
		errs = assertions
	}
	if errs.list != nil {
		return &kvrpcpb.PrewriteResponse{Errors: errs.list}
	}

	// The store declines to choose a timestamp above the client's limit.
	if len(fresh) > 0 {
		allowed := req.GetMaxCommitTs() == 0 || commit <= req.GetMaxCommitTs()
		onePhase = onePhase && allowed
		async = async && allowed
		minCommitTS = max(minCommitTS, commit)
	}
	c.writeLocks(req, fresh, onePhase, async, commit)
	return prewriteResponse(req, onePhase, async, minCommitTS)
}

// writeLocks writes the new locks of a prewrite. For a one-phase commit, it instead commits their
// keys at the timestamp commit. For an async commit, that timestamp becomes the locks' lower bound.
func (c *command) writeLocks(req *kvrpcpb.PrewriteRequest, fresh []record, onePhase, async bool, commit uint64) {
	start := req.GetStartVersion()
	c.writes = make([]Write, 0, typicalWrites*len(fresh))
	last := map[string]int{} // of two mutations of a key, the last counts
	for i, r := range fresh {
		last[string(r.key)] = i
	}
	// The engine's log finds the values in the Raft entry only if they keep their order.
	for i, r := range fresh {
		if last[string(r.key)] != i {
			continue
		}
		keepsAnyValue := c.layout.isOriginal() && c.layout.Lenient // as the builds of those entries did
		if r.Lock.GetLockType() != kvrpcpb.Op_Put && !keepsAnyValue {
			r.Value = nil // no version would refer to it, so it would never be collected
		}
		r.ValueApart = c.layout.storesApart(r.Value, onePhase)
		if r.ValueApart {
			c.put(timestampedKey(r.encoded, recordValue, start), r.Value)
			r.Value = nil
		}

		if onePhase {
			c.finishTxn(r, start, commit)
			continue
		}
		if async {
			r.Lock.UseAsyncCommit = true
			r.Lock.MinCommitTs = commit
			if bytes.Equal(r.key, req.GetPrimaryLock()) {
				// A client that resolves the transaction finds its other locks through the primary.
				r.Lock.Secondaries = req.GetSecondaries()
			}
		}
		c.save(r)
	}
}

// prewriteResponse returns the response to a successful prewrite. It grants a protocol only if the
// client has requested it.
func prewriteResponse(req *kvrpcpb.PrewriteRequest, onePhase, async bool, ts uint64) *kvrpcpb.PrewriteResponse {
	switch {
	case onePhase && req.GetTryOnePc():
		return &kvrpcpb.PrewriteResponse{OnePcCommitTs: ts}
	case async && req.GetUseAsyncCommit():
		return &kvrpcpb.PrewriteResponse{MinCommitTs: ts}
	}
	return &kvrpcpb.PrewriteResponse{}
}

// ChooseAbove prepares a prewrite for Execute, so that a commit timestamp chosen by the store
// exceeds maxTS. If maxTS is 0 or too high, the store declines to choose one. The client then
// commits in two phases, possibly below maxTS, so the locks must not get that bound.
func ChooseAbove(req *kvrpcpb.PrewriteRequest, maxTS uint64) {
	tooHigh := req.GetMaxCommitTs() != 0 && maxTS >= req.GetMaxCommitTs()
	if maxTS == 0 || tooHigh {
		// Every commit timestamp exceeds 1, so this bound makes prewrite decline.
		req.MaxCommitTs = 1
	} else {
		req.MinCommitTs = max(req.GetMinCommitTs(), maxTS+1)
	}
}

// RequestedCommit returns the lowest commit timestamp that the timestamps in a prewrite allow. req
// may be nil.
func RequestedCommit(req *kvrpcpb.PrewriteRequest) uint64 {
	return max(req.GetMinCommitTs(), req.GetStartVersion()+1, req.GetForUpdateTs()+1)
}

// ChosenCommit returns the highest commit timestamp that a client may derive from a response,
// instead of obtaining one from PD. It returns 0 if there is none.
func ChosenCommit(resp proto.Message) (ts uint64) {
	switch r := resp.(type) {
	case *kvrpcpb.PrewriteResponse:
		return max(r.GetOnePcCommitTs(), r.GetMinCommitTs())
	case *kvrpcpb.CheckSecondaryLocksResponse:
		for _, lock := range r.GetLocks() {
			ts = max(ts, lock.GetMinCommitTs())
		}
		return max(ts, r.GetCommitTs())
	}
	return 0
}

// newLock returns the lock for a mutation. old is the transaction's pessimistic lock, or nil. The
// TTL and the minimum commit timestamp never fall below those of old, which heartbeats and readers
// may have raised.
func newLock(req *kvrpcpb.PrewriteRequest, m *kvrpcpb.Mutation, old *kvrpcpb.LockInfo) *kvrpcpb.LockInfo {
	kind := m.GetOp()
	if kind == kvrpcpb.Op_Insert {
		kind = kvrpcpb.Op_Put
	}
	return &kvrpcpb.LockInfo{
		PrimaryLock:     req.GetPrimaryLock(),
		LockVersion:     req.GetStartVersion(),
		LockTtl:         max(req.GetLockTtl(), old.GetLockTtl()),
		MinCommitTs:     max(req.GetMinCommitTs(), old.GetMinCommitTs()),
		TxnSize:         req.GetTxnSize(),
		LockType:        kind,
		LockForUpdateTs: req.GetForUpdateTs(),
	}
}

// isPrewrittenBy reports whether a transaction holds a lock that is not pessimistic.
func (r record) isPrewrittenBy(start uint64) bool {
	return r.isLockedBy(start) && r.Lock.GetLockType() != kvrpcpb.Op_PessimisticLock
}

// lockNotFoundError returns the error for a transaction that has lost a pessimistic lock. Clients
// match the prefix of the message.
func lockNotFoundError(start uint64) *kvrpcpb.KeyError {
	return &kvrpcpb.KeyError{
		Abort: fmt.Sprintf("pessimistic lock not found: transaction %d no longer holds the lock", start),
	}
}

// checkPrewrite returns the error that prevents a transaction from prewriting a mutation, or nil.
// The transaction may hold a pessimistic lock on the key. mutation is an index into the request's
// mutations. rolledBack is set if the key has a rollback record of the transaction.
func (c *command) checkPrewrite(
	r record, req *kvrpcpb.PrewriteRequest, mutation int, rolledBack bool,
) *kvrpcpb.KeyError {
	start := req.GetStartVersion()
	m := req.GetMutations()[mutation]
	action := kvrpcpb.PrewriteRequest_DO_CONSTRAINT_CHECK
	if req.GetForUpdateTs() != 0 {
		action = req.GetPessimisticActions()[mutation]
	}
	for _, want := range req.GetForUpdateTsConstraints() {
		if int(want.GetIndex()) != mutation {
			continue
		}
		if !r.isLockedBy(start) || r.Lock.GetLockForUpdateTs() != want.GetExpectedForUpdateTs() {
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
			keyErr := r.lockedError()
			if req.GetForUpdateTs() != 0 {
				keyErr.Locked.LockTtl = 0 // as in TiKV: the client checks the primary without waiting
			}
			return keyErr
		}
	}
	if c.hasConflict(r, req, action) {
		return r.writeConflictError(start, req.GetPrimaryLock(), kvrpcpb.WriteConflict_Optimistic)
	}
	if rolledBack && !r.isLockedBy(start) {
		return r.writeConflictError(start, req.GetPrimaryLock(), kvrpcpb.WriteConflict_SelfRolledBack)
	}

	exists := r.ValueTs != 0
	if exists && (m.GetOp() == kvrpcpb.Op_Insert || m.GetOp() == kvrpcpb.Op_CheckNotExists) {
		return &kvrpcpb.KeyError{AlreadyExist: &kvrpcpb.AlreadyExist{Key: m.GetKey()}}
	}
	violated := (exists && m.GetAssertion() == kvrpcpb.Assertion_NotExist) ||
		(!exists && m.GetAssertion() == kvrpcpb.Assertion_Exist)
	if req.GetAssertionLevel() == kvrpcpb.AssertionLevel_Strict && violated {
		return c.assertionFailed(r, start, m)
	}
	return nil
}

// hasConflict reports whether the last commit of r prevents a prewrite. A pessimistic lock does not
// rule that out: it may be forced, or remain from a request that the transaction has given up.
func (c *command) hasConflict(
	r record, req *kvrpcpb.PrewriteRequest, action kvrpcpb.PrewriteRequest_PessimisticAction,
) bool {
	start := req.GetStartVersion()
	if action == kvrpcpb.PrewriteRequest_DO_CONSTRAINT_CHECK {
		trustsLock := c.layout.Lenient && r.isLockedBy(start)
		return r.CommitTs > start && !trustsLock
	}
	if c.layout.Lenient || r.CommitTs <= max(start, req.GetForUpdateTs()) {
		return false
	}
	// The client's commit timestamp is only certain to exceed those in its request. If it did not
	// exceed the key's last commit, the primary key could commit while this key cannot.
	isCovered := bytes.Equal(r.key, req.GetPrimaryLock()) || r.CommitTs <= ForcedLockTimestamp(req)
	return action == kvrpcpb.PrewriteRequest_SKIP_PESSIMISTIC_CHECK || !isCovered
}

// writeConflictError returns a write conflict error. It names the key's last commit as the
// conflicting transaction.
func (r record) writeConflictError(
	start uint64, primary []byte, reason kvrpcpb.WriteConflict_Reason,
) *kvrpcpb.KeyError {
	return &kvrpcpb.KeyError{Retryable: "write conflict", Conflict: &kvrpcpb.WriteConflict{
		StartTs:          start,
		ConflictTs:       r.StartTs,
		ConflictCommitTs: r.CommitTs,
		Key:              r.key,
		Primary:          primary,
		Reason:           reason,
	}}
}

// assertionFailed returns the error for a mutation whose assertion about the key's existence is
// false. It names the transaction that wrote the current value, if there is one.
func (c *command) assertionFailed(r record, start uint64, m *kvrpcpb.Mutation) *kvrpcpb.KeyError {
	failed := &kvrpcpb.AssertionFailed{
		StartTs:          start,
		Key:              m.GetKey(),
		Assertion:        m.GetAssertion(),
		ExistingCommitTs: r.ValueTs,
	}
	if v, ok := c.readVersion(r, r.valueRecordTS()); ok {
		failed.ExistingStartTs = v.startTS
	}
	return &kvrpcpb.KeyError{AssertionFailed: failed}
}
