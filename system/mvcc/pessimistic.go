package mvcc

import (
	"cmp"
	"fmt"

	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/region"
)

// A pessimistic lock never decides the outcome of its transaction. The transaction may change its
// primary key until it prewrites, so the lock may name a former one, and trusting it would lose
// parts of a committed transaction. Writers and garbage collection remove such a lock by a
// pessimistic rollback.

// pessimisticLock atomically locks keys whose new values are not yet known. A pessimistic lock
// blocks writers but not readers. It needs no outcome record, because nothing has been prewritten.
//
// It never waits. If another transaction holds one of the keys, the response has a Locked error,
// and no key is locked.
func (c *command) pessimisticLock(req *kvrpcpb.PessimisticLockRequest) *kvrpcpb.PessimisticLockResponse {
	resp := &kvrpcpb.PessimisticLockResponse{}
	var errs keyErrors
	size := 0
	force := req.GetWakeUpMode() == kvrpcpb.PessimisticLockWakeUpMode_WakeUpModeForceLock
	for _, m := range req.GetMutations() {
		r := c.load(m.GetKey())
		keyErr := c.checkPessimisticLock(r, req, m)
		tolerated := force && keyErr.GetConflict() != nil
		if keyErr != nil && !tolerated {
			errs.add(keyErr)
			continue
		}

		// With force, a conflicting key is locked at its last commit timestamp and its current
		// value is returned.
		conflict := r.CommitTs > req.GetForUpdateTs()
		forUpdate := max(r.CommitTs, req.GetForUpdateTs())
		var value []byte
		if conflict || req.GetReturnValues() {
			value = c.currentValue(r)
		}
		size += len(value)
		if size > region.BatchBytesMax {
			errs.list = []*kvrpcpb.KeyError{{
				Abort: fmt.Sprintf("pessimistic lock: values exceed %d B; lock fewer keys at once",
					region.BatchBytesMax),
			}}
			break
		}

		exists := r.ValueTs != 0
		switch {
		case conflict:
			resp.Results = append(resp.Results, &kvrpcpb.PessimisticLockKeyResult{
				Type:                 kvrpcpb.PessimisticLockKeyResultType_LockResultLockedWithConflict,
				Value:                value,
				Existence:            exists,
				LockedWithConflictTs: forUpdate,
			})
		case force:
			resp.Results = append(resp.Results, &kvrpcpb.PessimisticLockKeyResult{Value: value, Existence: exists})
		case req.GetReturnValues() || req.GetCheckExistence():
			resp.Values = append(resp.Values, value)
			resp.NotFounds = append(resp.NotFounds, !exists)
		}
		if !exists && req.GetLockOnlyIfExists() {
			continue
		}
		// The transaction may already hold the lock, whose bounds must not decrease.
		r.Lock = &kvrpcpb.LockInfo{
			PrimaryLock:     req.GetPrimaryLock(),
			LockVersion:     req.GetStartVersion(),
			LockType:        kvrpcpb.Op_PessimisticLock,
			LockTtl:         max(req.GetLockTtl(), r.Lock.GetLockTtl()),
			LockForUpdateTs: max(forUpdate, r.Lock.GetLockForUpdateTs()),
			MinCommitTs:     max(req.GetMinCommitTs(), r.Lock.GetMinCommitTs()),
		}
		c.save(r)
	}

	if len(errs.list) > 0 {
		c.writes = nil
		resp = &kvrpcpb.PessimisticLockResponse{Errors: errs.list}
		if force { // in this mode clients lock one key at a time and expect a result even on error
			resp.Results = []*kvrpcpb.PessimisticLockKeyResult{
				{Type: kvrpcpb.PessimisticLockKeyResultType_LockResultFailed},
			}
		}
	}
	return resp
}

// currentValue returns the latest committed value of r's key, or nil. It saves a failure in c.err.
func (c *command) currentValue(r record) []byte {
	if r.ValueTs == 0 {
		return nil
	}
	if c.layout.Lenient {
		// Earlier builds lock a key whose version is missing, and their replicas apply this command
		// too.
		if _, ok := c.readVersion(r, r.valueRecordTS()); !ok {
			return nil
		}
	}
	v, versionErr := readCurrentVersion(c.data, r)
	value, valueErr := readValue(c.data, r.encoded, v)
	c.err = cmp.Or(c.err, versionErr, valueErr)
	return value
}

// checkPessimisticLock returns the error that prevents a transaction from taking a pessimistic
// lock, or nil. Conflicts are checked against for_update_ts rather than the start timestamp, so the
// transaction can retry with a later one instead of aborting.
func (c *command) checkPessimisticLock(
	r record, req *kvrpcpb.PessimisticLockRequest, m *kvrpcpb.Mutation,
) *kvrpcpb.KeyError {
	start := req.GetStartVersion()
	_, ended := c.loadRecentOutcome(r, start)
	switch {
	case ended || r.isPrewrittenBy(start):
		return &kvrpcpb.KeyError{
			Abort: fmt.Sprintf("pessimistic lock: transaction %d is already prewritten or finished", start),
		}
	case r.Lock != nil && !r.isLockedBy(start):
		return r.lockedError()
	case r.CommitTs > req.GetForUpdateTs():
		return r.writeConflictError(start, req.GetPrimaryLock(), kvrpcpb.WriteConflict_PessimisticRetry)
	case r.ValueTs != 0 && m.GetAssertion() == kvrpcpb.Assertion_NotExist:
		return &kvrpcpb.KeyError{AlreadyExist: &kvrpcpb.AlreadyExist{Key: m.GetKey()}}
	}
	return nil
}

// pessimisticRollback releases a transaction's pessimistic locks. It keeps a lock that was
// prewritten, or taken again with a later for_update_ts, since the request may be delayed. It
// records no outcome, so the transaction may lock the keys again.
func (c *command) pessimisticRollback(req *kvrpcpb.PessimisticRollbackRequest) *kvrpcpb.PessimisticRollbackResponse {
	for _, key := range req.GetKeys() {
		r := c.load(key)
		isPessimistic := r.isLockedBy(req.GetStartVersion()) && r.Lock.GetLockType() == kvrpcpb.Op_PessimisticLock
		if isPessimistic && r.Lock.GetLockForUpdateTs() <= req.GetForUpdateTs() {
			c.unlock(r)
		}
	}
	return &kvrpcpb.PessimisticRollbackResponse{}
}

// unlock removes a lock. It saves the key's state, but records no outcome and does not delete a
// value that is stored separately; see finishTxn.
func (c *command) unlock(r record) {
	r.Lock = nil
	r.Value = nil
	r.ValueApart = false
	c.save(r)
}
