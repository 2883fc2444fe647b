package kvclient

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/xslices"
	"ordeal/system/mvcc"
)

// mutations returns a mutation of the given type, without a value, for each key.
func mutations(op kvrpcpb.Op, keys [][]byte) []*kvrpcpb.Mutation {
	return xslices.Map(keys, func(k []byte) *kvrpcpb.Mutation { return &kvrpcpb.Mutation{Op: op, Key: k} })
}

// ttl returns the lifetime of the transaction's locks in milliseconds.
func (t *Txn) ttl() uint64 { return uint64(t.opts.LockTTL / time.Millisecond) }

// lockingCommand is a prewrite or a request for pessimistic locks.
type lockingCommand struct {
	build callBuilder
	// onLocked receives each successful response.
	onLocked func(regionCall)
	// onConflict prepares a retry after a write conflict. If it is nil, the command fails instead.
	onConflict func() error
	// noWait makes the command fail after any conflict, including the lock of a running
	// transaction.
	noWait bool
}

// lockedCallKeysMax limits the keys of a call once a command has met more locks than one response names.
// Each response would otherwise cost a repetition of the whole call.
const lockedCallKeysMax = 512

// write sends a command that locks keys, waiting for other transactions' locks. It returns the keys
// that may not be locked.
func (t *Txn) write(keys [][]byte, cmd lockingCommand) ([][]byte, error) {
	hasResolved := false
	for tries := 0; len(keys) > 0; {
		p, rest, err := t.send(keys, true /* command */, cmd.build)
		if err != nil {
			return keys, err
		}
		keyErrs := p.GetTxn().GetPrewrite().GetErrors()
		if keyErrs == nil {
			keyErrs = p.GetTxn().GetPessimisticLock().GetErrors()
		}
		if len(keyErrs) == 0 {
			keys = rest
			t.holdsLocks = true
			cmd.onLocked(p)
			continue
		}
		// A transaction without locks cannot be part of a deadlock, so it waits until its deadline.
		if t.holdsLocks || t.forUpdateTS != 0 {
			tries++
		}
		lock := keyErrs[0].GetLocked()
		if lock != nil && !t.yieldsTo(lock, 0) {
			resolved, err := t.resolveForWrite(keyErrs, p.keys)
			if err != nil {
				return keys, err
			}
			if resolved {
				tries = 0
				if hasResolved && len(keyErrs) > 1 {
					t.callKeysMax = lockedCallKeysMax // a response names only some of the locks
				}
				hasResolved = true
				continue
			}
		}
		switch {
		case t.yieldsTo(lock, tries) || (lock != nil && cmd.noWait):
			return keys, fmt.Errorf("%w: %w", txnError(keyErrs[0]), ErrConflict)
		case tries == lockTriesMax:
			return keys, txnError(keyErrs[0])
		case lock != nil:
			t.o.c.p.Sleep(lockPollInterval)
		case keyErrs[0].GetConflict() != nil && cmd.onConflict != nil && !cmd.noWait:
			if err := cmd.onConflict(); err != nil {
				return keys, err
			}
		default:
			return keys, txnError(keyErrs[0])
		}
	}
	return nil, nil
}

// yieldsTo reports whether the transaction fails with a conflict instead of waiting for a lock,
// which may be nil. Two transactions that prewrite the same regions at once can each lock one of
// them. The older one then yields at once, as in TiKV's client.
func (t *Txn) yieldsTo(l *kvrpcpb.LockInfo, tries int) bool {
	// A prewrite without a response may still arrive, and complete the transaction.
	if l == nil || t.unanswered || t.forUpdateTS != 0 {
		return false
	}
	return tries == lockTriesMax || (t.holdsLocks && l.GetLockVersion() > t.startTS)
}

// Commit atomically applies writes. ErrOutcomeUnknown means that the transaction may have
// committed; any other error means that nothing was written.
func (t *Txn) Commit(writes []*kvrpcpb.Mutation) error {
	err := t.Decide(writes)
	t.Release(max(t.o.remaining(), t.o.c.opts.CallTimeout))
	return err
}

// Lock is a lock that a committed transaction has left.
type Lock struct {
	// Region is the ID of the region that probably holds the lock, or 0.
	Region uint64
	key    []byte
	// start is the start timestamp of the lock's transaction.
	start uint64
	// commit is the commit timestamp of the lock's transaction.
	commit uint64
}

// Locks returns the locks that Decide has left, for Client.Release.
func (t *Txn) Locks() []Lock {
	return xslices.Map(t.uncommitted, func(key []byte) Lock {
		l := Lock{key: key, start: t.startTS, commit: t.commitTS}
		if e := t.o.c.routes.find(mvcc.Encode(key)); e != nil {
			l.Region = e.region.GetId()
		}
		return l
	})
}

// ReleaseMax is the number of locks that Client.Release puts into one call. They fit whatever their
// size.
const ReleaseMax = region.BatchBytesMax / region.MaxKeySize

// Release commits the locks of any number of transactions with one call per region, which is much
// cheaper than a call per transaction. It visits the regions in sequence and stops at the first
// error, or after the given time. Each call may wait a few milliseconds for the region's next write.
func (c *Client) Release(locks []Lock, limit time.Duration) error {
	t := &Txn{o: c.newOp(readOp, "release locks", nil)}
	t.o.deadline = t.o.start.Add(limit)
	for part := range slices.Chunk(locks, ReleaseMax) {
		// Listing even a single transaction marks the request; see wire.IsRelease.
		outcomes := xslices.Map(part, func(l Lock) *kvrpcpb.TxnInfo {
			return &kvrpcpb.TxnInfo{Txn: l.start, Status: l.commit}
		})
		build := func(p regionCall) wire.Call {
			return &kvrpcpb.ResolveLockRequest{
				Context:       p.ctx,
				Keys:          p.keys,
				StartVersion:  part[0].start,
				CommitVersion: part[0].commit,
				TxnInfos:      outcomes,
			}
		}
		keys := xslices.Map(part, func(l Lock) []byte { return l.key })
		if err := t.sendCommand(keys, build, nil); err != nil {
			return err
		}
	}
	return nil
}

// Release commits the locks that Decide has left. If it fails, or is never called, other
// transactions resolve those locks, but may first have to wait for them to expire. It takes at most
// the given time.
func (t *Txn) Release(limit time.Duration) {
	t.o.deadline = t.o.c.p.Now().Add(limit)
	for len(t.uncommitted) > 0 {
		t.uncommitted, _ = t.commitPart(t.commitTS, t.uncommitted) // no keys remain after an error
	}
}

// Decide is like Commit, but returns as soon as the outcome is certain. The caller should then call
// Release, or pass the result of Locks to Client.Release.
func (t *Txn) Decide(writes []*kvrpcpb.Mutation) error {
	if err := checkWrites(writes); err != nil {
		t.Unlock()
		return err
	}
	if t.readTS < t.forUpdateTS {
		// A lock of that call may remain, and would hide the writes since the snapshot.
		t.Unlock()
		return fmt.Errorf("%w: the last call of Lock has failed", ErrNotExecuted)
	}
	keys, checks, byKey := t.planCommit(writes)
	if len(keys)+len(checks) == 0 {
		return nil
	}

	t.writes = byKey
	all := slices.Concat(keys, checks)
	t.primary = all[0]
	// TiKV's clients lock in any order, so the protocol must work even if the primary is last.
	slices.Reverse(all)
	// A check leaves no lock, so other clients could complete an async commit although it has
	// failed.
	found, err := t.prewrite(all, byKey, t.opts.Protocol == TwoPhase || len(checks) > 0)
	t.writes = nil // the later calls carry no values
	slices.Reverse(keys)
	switch {
	case len(keys) == 0:
	case err == nil && found.twoPhase:
		keys = keys[:len(keys)-1] // all but the primary
		t.commitTS, keys, err = t.commitPrimary(found.commit, keys)
	case err == nil && t.commitTS != 0:
		keys = nil // committed in one phase
	default:
		t.commitTS = found.commit
	}
	if err == nil {
		t.uncommitted = keys
	}
	return err
}

// planCommit returns the keys that a commit of writes locks, starting with the primary, the keys
// whose absence it only checks, and the mutations of both.
func (t *Txn) planCommit(writes []*kvrpcpb.Mutation) (keys, checks [][]byte, byKey map[string]*kvrpcpb.Mutation) {
	// A key that was locked but not written still needs a mutation, which releases its lock.
	byKey = map[string]*kvrpcpb.Mutation{}
	for _, m := range slices.Concat(mutations(kvrpcpb.Op_Lock, t.locked), writes) {
		key := m.GetKey()
		if byKey[string(key)] == nil {
			keys = append(keys, key)
		}
		if m.GetOp() == kvrpcpb.Op_CheckNotExists && t.holds(key) {
			m = &kvrpcpb.Mutation{Op: kvrpcpb.Op_Lock, Key: key, Assertion: kvrpcpb.Assertion_NotExist}
		}
		byKey[string(key)] = m
	}
	isCheck := func(key []byte) bool { return byKey[string(key)].GetOp() == kvrpcpb.Op_CheckNotExists }
	checks = xslices.Filter(keys, isCheck)
	return slices.DeleteFunc(keys, isCheck), checks, byKey
}

const (
	// asyncKeysMax limits the keys of an async commit, because its primary lock lists them. TiKV's
	// client has the same limit.
	asyncKeysMax = 256
	// asyncKeyBytesMax is like asyncKeysMax, for the total size of the keys.
	asyncKeyBytesMax = 4 << 10
	// commitAheadDefault is the default for TxnOptions.CommitAheadMax.
	commitAheadDefault = 2 * time.Second
)

// prewrite locks keys, the last of which is the primary. It sets commitTS after a one-phase commit.
// If it fails, it rolls the transaction back, unless the error is ErrOutcomeUnknown.
func (t *Txn) prewrite(keys [][]byte, byKey map[string]*kvrpcpb.Mutation, twoPhase bool) (found lockState, err error) {
	keyBytes := xslices.Sum(keys, func(k []byte) int { return len(k) })
	found.twoPhase = twoPhase || len(keys) > asyncKeysMax || keyBytes > asyncKeyBytesMax
	onePhase := t.opts.Protocol == OnePhase && !found.twoPhase
	// mayCommit is set if the prewrites alone can commit the transaction.
	mayCommit := !found.twoPhase
	t.unanswered = false
	commitAfter := t.readTS
	if mayCommit && t.opts.OrderedCommit {
		if commitAfter, err = t.timestamp(); err != nil {
			return found, t.rollback(err, keys)
		}
	}

	build := func(p regionCall) wire.Call {
		// One-phase commit needs all keys in one region.
		onePhase = onePhase && len(p.keys) == len(keys)
		req := t.prewriteRequest(p, byKey)
		req.MinCommitTs = commitAfter + 1
		req.TryOnePc = onePhase
		req.UseAsyncCommit = !found.twoPhase && !onePhase
		if !found.twoPhase {
			elapsed := t.o.c.p.Now().Sub(t.o.start)
			ahead := max(elapsed+cmp.Or(t.opts.CommitAheadMax, commitAheadDefault), time.Millisecond)
			req.MaxCommitTs = t.startTS + uint64(ahead/time.Millisecond)<<logicalBits
		}
		// The primary's lock lists the other keys, so that any client can decide the outcome.
		isPrimary := func(key []byte) bool { return bytes.Equal(key, t.primary) }
		if req.UseAsyncCommit && slices.ContainsFunc(p.keys, isPrimary) {
			req.Secondaries = keys[:len(keys)-1]
		}
		return req
	}
	onLocked := func(p regionCall) {
		resp := p.GetTxn().GetPrewrite()
		t.commitTS = resp.GetOnePcCommitTs()
		found.commit = max(found.commit, resp.GetMinCommitTs())
		// A store declines by returning neither timestamp.
		found.twoPhase = t.commitTS == 0 && (found.twoPhase || resp.GetMinCommitTs() == 0)
	}
	order := keys
	if t.opts.PrimaryFirst {
		order = slices.Concat([][]byte{t.primary}, keys[:len(keys)-1])
	}
	rest, err := t.prewriteConcurrently(order, build, onLocked)
	if err == nil {
		rest, err = t.write(rest, lockingCommand{build: build, onLocked: onLocked})
	}
	if err == nil {
		return found, nil
	}
	// A late prewrite would meet the same conflict, unless a late pessimistic lock precedes it.
	isFinal := errors.Is(err, ErrConflict) && t.forUpdateTS == 0
	if !mayCommit || !t.unanswered || isFinal {
		return found, t.rollback(err, keys)
	}

	// An attempt without a response may have completed the transaction, or may still do so.
	t.extendDeadline()
	state, checkErr := t.checkLocks(t.startTS, rest, found.commit)
	switch {
	case checkErr != nil || state.collected:
		return found, fmt.Errorf("%w: %s", ErrOutcomeUnknown, err.Error())
	case state.ended && state.commit == 0:
		return found, t.rollback(err, keys)
	}
	state.twoPhase = state.twoPhase || (found.twoPhase && !state.ended)
	return state, nil
}

// prewriteRequest returns the prewrite of the keys of p, without the fields that depend on the
// protocol.
func (t *Txn) prewriteRequest(p regionCall, byKey map[string]*kvrpcpb.Mutation) *kvrpcpb.PrewriteRequest {
	req := &kvrpcpb.PrewriteRequest{
		Context:      p.ctx,
		PrimaryLock:  t.primary,
		StartVersion: t.startTS,
		LockTtl:      t.ttl(),
		ForUpdateTs:  t.forUpdateTS,
	}
	for _, key := range p.keys {
		m := byKey[string(key)]
		req.Mutations = append(req.Mutations, m)
		if m.GetAssertion() != kvrpcpb.Assertion_None {
			req.AssertionLevel = kvrpcpb.AssertionLevel_Strict
		}
	}
	if t.forUpdateTS != 0 {
		t.addLockChecks(req)
	}
	return req
}

// extendDeadline allows one more call, even past the deadline. Other transactions would otherwise
// have to wait for the locks to expire.
func (t *Txn) extendDeadline() {
	t.o.deadline = max(t.o.deadline, t.o.c.p.Now().Add(t.o.c.opts.CallTimeout))
}

// commitPrimary commits the primary key, which is the transaction's commit point. It returns the
// commit timestamp, which is no lower than minCommitTS, and the secondary keys that may still be
// locked.
func (t *Txn) commitPrimary(minCommitTS uint64, secondaries [][]byte) (at uint64, locked [][]byte, err error) {
	keys, locked := [][]byte{t.primary}, secondaries
	if t.opts.CommitWithPrimary {
		keys, locked = append(keys, secondaries...), nil
	}
	for {
		at, err = t.timestamp()
		if err != nil {
			return 0, secondaries, notCommitted(err)
		}
		at = max(at, minCommitTS)
		rest, err := t.commitPart(at, keys)
		if err == nil {
			return at, slices.Concat(locked, rest), nil
		}
		if !errors.Is(err, errCommitTSExpired) {
			return at, secondaries, err
		}
	}
}

// errCommitTSExpired indicates that a commit timestamp was rejected because a key was read at a
// later timestamp.
var errCommitTSExpired = errors.New("a key was read at a later timestamp")

// commitPart commits the transaction's locks on the keys in the region of keys[0] at the given
// timestamp, and returns the other keys. It returns errCommitTSExpired if a reader has pushed a
// lock's minimum commit timestamp beyond it.
func (t *Txn) commitPart(at uint64, keys [][]byte) (rest [][]byte, err error) {
	p, rest, err := t.send(keys, true /* command */, func(p regionCall) wire.Call {
		return &kvrpcpb.CommitRequest{Context: p.ctx, StartVersion: t.startTS, Keys: p.keys, CommitVersion: at}
	})
	switch e := p.GetTxn().GetCommit().GetError(); {
	case err != nil:
		return nil, err
	case e.GetCommitTsExpired() != nil:
		return nil, errCommitTSExpired
	case e != nil:
		return nil, txnError(e)
	}
	return rest, nil
}

// rollback rolls back a transaction that failed with err, so that others need not wait for its
// locks.
func (t *Txn) rollback(err error, keys [][]byte) error {
	if errors.Is(err, ErrClientCrashed) {
		return err
	}
	build := func(p regionCall) wire.Call {
		return &kvrpcpb.BatchRollbackRequest{Context: p.ctx, StartVersion: t.startTS, Keys: p.keys}
	}
	t.cleanUp(func(t *Txn) error { return t.sendCommand(keys, build, nil) })
	return notCommitted(err)
}

// notCommitted returns the error for a transaction whose primary was never committed. Such a
// transaction has no effect, even if the outcome of the failed call is unknown.
func notCommitted(err error) error {
	if errors.Is(err, ErrNotExecuted) || errors.Is(err, ErrClientCrashed) {
		return err
	}
	if errors.Is(err, ErrInvalid) {
		return err
	}
	return fmt.Errorf("%w: %s", ErrNotExecuted, strings.Replace(err.Error(), ErrOutcomeUnknown.Error(), "no response", 1))
}

// prewriteConcurrently makes one attempt to prewrite the keys of each region, and passes each
// successful response to onLocked. It returns the keys that may not be locked. It leaves retries
// and the locks of other transactions to write, and so fails only after a conflict or a crash.
func (t *Txn) prewriteConcurrently(keys [][]byte, build callBuilder, onLocked func(regionCall)) ([][]byte, error) {
	for len(keys) > 1 {
		round, rest, err := t.sendRound(keys, build)
		if len(round.calls) == 0 {
			return keys, err
		}
		failed, conflict := t.finishRound(round, onLocked)
		keys = slices.Concat(failed, rest)
		if err != nil {
			return keys, err
		}
		if len(failed) > 0 {
			return keys, conflict
		}
	}
	return keys, nil
}

// finishRound handles the results of a round. It returns the keys of the calls that have not
// succeeded, and an error if one of them has met a write conflict.
func (t *Txn) finishRound(r callRound, onLocked func(regionCall)) (failed [][]byte, conflict error) {
	for i, part := range r.parts {
		f := t.receivePart(&part, r.calls[i])
		keyErrs := part.GetTxn().GetPrewrite().GetErrors()
		switch {
		case f != nil:
			t.unanswered = t.unanswered || f.cause.actions[writeOp] == unknown
		case len(keyErrs) == 0:
			t.o.parts++
			t.holdsLocks = true
			onLocked(part.regionCall)
			continue
		case keyErrs[0].GetConflict() != nil:
			conflict = txnError(keyErrs[0])
		}
		failed = append(failed, part.keys...)
	}
	return failed, conflict
}
