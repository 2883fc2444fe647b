package kvclient

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/xslices"
)

// LockOptions configures a call of Txn.LockWith.
type LockOptions struct {
	// NoWait makes the call fail with ErrConflict if a running transaction holds one of the keys,
	// or if one is written during the call.
	NoWait bool
	// StoreWait bounds how long a store holds a request that has met a lock, before the client
	// checks whether that lock has expired. The default and the maximum are three quarters of
	// Options.CallTimeout, so that the response arrives in time.
	StoreWait time.Duration
	// Fair locks a key even if it is written during the call, so that a waiter need not queue
	// again. As in TiKV's client, it applies only to a call with one key. The transaction can then
	// write that key only while it holds its lock.
	Fair bool
	// Read selects what the call learns about its keys. Txn.Get uses that instead of reading them.
	Read LockRead
}

// LockRead selects the data that stores return for the keys that they lock.
type LockRead int

// The values of LockOptions.Read.
const (
	// ReadNothing only locks the keys.
	ReadNothing LockRead = iota
	// ReadExistence returns whether each key exists.
	ReadExistence
	// ReadValues returns the values.
	ReadValues
	// ReadExistingOnly is like ReadValues, but does not lock the keys that are absent.
	ReadExistingOnly
)

// pessimisticLocks is the state of a transaction's pessimistic locks.
type pessimisticLocks struct {
	// locked lists the locked keys. The first is the primary.
	locked [][]byte
	// held describes the lock of each of those keys.
	held map[string]heldLock
	// forced lists the keys of all fair requests. A late copy of such a request can restore a lost
	// lock although the key has been written since, so the prewrite must verify the lock's
	// timestamp.
	forced []string
	// forUpdateTS is the latest for_update_ts, or 0 in an optimistic transaction.
	forUpdateTS uint64
}

// heldLock is a pessimistic lock that a store has granted.
type heldLock struct {
	forUpdateTS uint64
	// value is the key's value, or nil if the store has not revealed it.
	value *Value
}

// holds reports whether the transaction has locked key.
func (l *pessimisticLocks) holds(key []byte) bool {
	_, ok := l.held[string(key)]
	return ok
}

// Lock acquires pessimistic locks on keys. All calls must precede any read. Reads then see
// everything committed so far, and no other transaction can modify the locked keys.
//
// A call that fails releases only its own locks. The transaction cannot commit until another call
// has succeeded; to give it up instead, call Unlock.
func (t *Txn) Lock(keys ...[]byte) error { return t.LockWith(LockOptions{}, keys...) }

// LockWith is like Lock, with options.
func (t *Txn) LockWith(opts LockOptions, keys ...[]byte) error {
	if err := CheckTxnKeys(keys); err != nil {
		return err
	}
	keys = xslices.Filter(keys, func(key []byte) bool { return !t.holds(key) })
	if len(keys) == 0 {
		return nil
	}
	if err := t.advanceForUpdateTS(); err != nil {
		return notCommitted(err)
	}
	earlier := len(t.locked)
	t.primary = slices.Concat(t.locked, keys)[0]
	opts.Fair = opts.Fair && len(keys) == 1
	if opts.Fair {
		t.forced = append(t.forced, string(keys[0]))
	}

	_, err := t.write(keys, lockingCommand{
		build:    func(p regionCall) wire.Call { return t.lockRequest(p, opts) },
		onLocked: func(p regionCall) { t.recordLocks(p, opts) },
		// A write conflict means that a key was committed after forUpdateTS. A later one can
		// succeed.
		onConflict: t.advanceForUpdateTS,
		noWait:     opts.NoWait,
	})
	var now uint64
	if err == nil {
		now, err = t.timestamp()
	}
	if err != nil {
		t.locked = t.locked[:earlier]
		if !errors.Is(err, ErrClientCrashed) {
			t.unlock(keys)
		}
		return notCommitted(err)
	}
	t.readTS = now
	return nil
}

// advanceForUpdateTS obtains a new for_update_ts from PD.
func (t *Txn) advanceForUpdateTS() error {
	now, err := t.timestamp()
	t.forUpdateTS = max(t.forUpdateTS, now)
	return err
}

// lockRequest returns the request that locks the keys of p.
func (t *Txn) lockRequest(p regionCall, opts LockOptions) *kvrpcpb.PessimisticLockRequest {
	waitMax := t.o.c.opts.CallTimeout / 4 * 3
	wait := min(cmp.Or(opts.StoreWait, waitMax), waitMax)
	// A TTL counts from the transaction's start, so it must include the time spent in queues.
	age := Elapsed(t.startTS, t.forUpdateTS)
	req := &kvrpcpb.PessimisticLockRequest{
		Context:          p.ctx,
		Mutations:        mutations(kvrpcpb.Op_PessimisticLock, p.keys),
		PrimaryLock:      t.primary,
		StartVersion:     t.startTS,
		LockTtl:          uint64(age.Milliseconds()) + t.ttl(),
		ForUpdateTs:      t.forUpdateTS,
		MinCommitTs:      t.forUpdateTS + 1,
		WaitTimeout:      max(wait.Milliseconds(), 1),
		CheckExistence:   opts.Read == ReadExistence,
		ReturnValues:     opts.Read >= ReadValues,
		LockOnlyIfExists: opts.Read == ReadExistingOnly,
	}
	if opts.NoWait {
		req.WaitTimeout = -1
	}
	if opts.Fair {
		req.WakeUpMode = kvrpcpb.PessimisticLockWakeUpMode_WakeUpModeForceLock
	}
	return req
}

// recordLocks records the locks that the successful call p has acquired.
func (t *Txn) recordLocks(p regionCall, opts LockOptions) {
	if t.held == nil {
		t.held = map[string]heldLock{}
	}
	resp := p.GetTxn().GetPessimisticLock()
	for i, key := range p.keys {
		var value *Value
		switch {
		case i < len(resp.GetResults()):
			result := resp.GetResults()[i]
			value = &Value{Value: result.GetValue(), Found: result.GetExistence()}
			t.forUpdateTS = max(t.forUpdateTS, result.GetLockedWithConflictTs())
		case i < len(resp.GetNotFounds()) && i < len(resp.GetValues()):
			value = &Value{Value: resp.GetValues()[i], Found: !resp.GetNotFounds()[i]}
		}
		isAbsent := opts.Read != ReadNothing && value != nil && !value.Found
		if isAbsent && opts.Read == ReadExistingOnly {
			continue
		}
		if !isAbsent && opts.Read < ReadValues {
			value = nil
		}
		t.locked = append(t.locked, key)
		t.held[string(key)] = heldLock{forUpdateTS: t.forUpdateTS, value: value}
	}
}

// Unlock releases all pessimistic locks of a transaction that has not begun to commit. If the
// transaction locks keys again, it gets a new primary key. A lock whose release fails remains until
// it expires.
func (t *Txn) Unlock() {
	if len(t.locked) > 0 {
		t.unlock(t.locked)
		t.locked = nil
	}
}

// unlock releases the pessimistic locks that the transaction may have on keys.
func (t *Txn) unlock(keys [][]byte) {
	for _, key := range keys {
		delete(t.held, string(key))
	}
	start, forUpdateTS := t.startTS, t.forUpdateTS
	t.cleanUp(func(t *Txn) error { return t.removePessimisticLocks(start, forUpdateTS, keys) })
}

// addLockChecks selects how the store checks each mutation of a pessimistic transaction's prewrite.
func (t *Txn) addLockChecks(req *kvrpcpb.PrewriteRequest) {
	for i, m := range req.GetMutations() {
		action := kvrpcpb.PrewriteRequest_DO_CONSTRAINT_CHECK
		if t.holds(m.GetKey()) {
			action = kvrpcpb.PrewriteRequest_DO_PESSIMISTIC_CHECK
		} else if t.opts.BlindWrites {
			action = kvrpcpb.PrewriteRequest_SKIP_PESSIMISTIC_CHECK
		}
		req.PessimisticActions = append(req.PessimisticActions, action)
		if slices.Contains(t.forced, string(m.GetKey())) {
			constraint := &kvrpcpb.PrewriteRequest_ForUpdateTSConstraint{
				Index:               uint32(i),
				ExpectedForUpdateTs: t.held[string(m.GetKey())].forUpdateTS,
			}
			req.ForUpdateTsConstraints = append(req.ForUpdateTsConstraints, constraint)
		}
	}
}
