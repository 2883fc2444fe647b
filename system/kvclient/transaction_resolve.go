package kvclient

import (
	"slices"

	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/xslices"
)

// handleReadLocks handles the errors of a read, which must be locks, by resolving them, bypassing them or
// waiting.
func (t *Txn) handleReadLocks(keyErrs []*kvrpcpb.KeyError) error {
	if i := slices.IndexFunc(keyErrs, func(e *kvrpcpb.KeyError) bool { return e.GetLocked() == nil }); i >= 0 {
		return txnError(keyErrs[i])
	}
	mustWait := false
	for _, group := range groupLocks(xslices.Map(keyErrs, (*kvrpcpb.KeyError).GetLocked)) {
		resolved, bypass, err := t.resolve(group, nil, t.readTS)
		if err != nil {
			return err
		}
		if bypass {
			t.bypassed = append(t.bypassed, group[0].GetLockVersion())
		}
		mustWait = mustWait || (!resolved && !bypass)
	}
	if mustWait {
		t.o.c.p.Sleep(lockPollInterval)
	}
	return nil
}

// resolveForWrite resolves the locks in the errors of a command for keys, until it meets a running
// transaction. It reports whether it has resolved any.
func (t *Txn) resolveForWrite(keyErrs []*kvrpcpb.KeyError, keys [][]byte) (resolved bool, err error) {
	isLock := func(e *kvrpcpb.KeyError) bool { return e.GetLocked() != nil }
	groups := groupLocks(xslices.Select(keyErrs, isLock, (*kvrpcpb.KeyError).GetLocked))
	if len(groups) > 1 || len(keyErrs) == 1 {
		keys = nil // only a transaction that has filled the response may hold further keys
	}
	for i, group := range groups {
		if resolved, _, err := t.resolve(group, keys, 0); err != nil || !resolved {
			return i > 0, err
		}
	}
	return true, nil
}

// resolve determines the status of a transaction from its primary key, and resolves its locks, which
// form one lockGroup, if it has ended. It resolves them on the given keys, or else on their own. The
// result bypass reports whether a read at the timestamp reader may ignore the locks that remain. Writers
// pass 0 for that timestamp.
func (t *Txn) resolve(locks []*kvrpcpb.LockInfo, keys [][]byte, reader uint64) (resolved, bypass bool, err error) {
	l := locks[0]
	if keys == nil {
		keys = xslices.Map(locks, (*kvrpcpb.LockInfo).GetKey)
	}
	commit, hasEnded := t.outcomes[groupOf(l)]
	if !hasEnded {
		now, err := t.timestamp()
		if err != nil {
			return false, false, err
		}
		if l.GetLockTtl() == 0 {
			now = latestTS // a pessimistic transaction's prewrite gets that TTL, because it must not wait
		}
		status, err := t.checkTxnStatus(l, reader, now)
		stillLocked := status.GetLockInfo() != nil && status.GetAction() == kvrpcpb.Action_NoAction
		running := status.GetLockTtl() > 0 || stillLocked
		if err != nil || running || status.GetError() != nil {
			return false, status.GetAction() == kvrpcpb.Action_MinCommitTSPushed, err
		}
		commit = status.GetCommitVersion()
	}

	start := l.GetLockVersion()
	if isPessimistic(l) {
		latest := slices.Max(xslices.Map(locks, (*kvrpcpb.LockInfo).GetLockForUpdateTs))
		return true, false, t.removePessimisticLocks(start, latest, keys)
	}
	if t.outcomes == nil {
		t.outcomes = map[lockGroup]uint64{}
	}
	t.outcomes[groupOf(l)] = commit
	finish := func(t *Txn) error { return t.resolveLocks(start, commit, keys) }
	if reader == 0 || !t.postpone(finish) {
		return true, false, finish(t)
	}
	// The lock remains, so the reader passes the outcome along with its reads.
	isVisible := commit != 0 && commit <= reader
	if isVisible {
		t.visible = append(t.visible, start)
	}
	return true, !isVisible, nil
}

// isPessimistic reports whether l is a pessimistic lock. Such a lock may name a former primary key:
// a transaction whose first attempt to lock has failed chooses another, and the cleanup of that
// attempt can be lost. So a pessimistic lock must never decide the outcome of other locks
// (tidb#42937, tidb#43243).
func isPessimistic(l *kvrpcpb.LockInfo) bool { return l.GetLockType() == kvrpcpb.Op_PessimisticLock }

// hasExpired reports whether the TTL of l has passed at the given timestamp.
func hasExpired(l *kvrpcpb.LockInfo, now uint64) bool {
	startMillis, nowMillis := l.GetLockVersion()>>logicalBits, now>>logicalBits
	return startMillis+l.GetLockTtl() < nowMillis
}

// removePessimisticLocks removes a transaction's pessimistic locks on keys, up to forUpdateTS. That
// is safe in any state of the transaction, whose prewrite detects a harmful loss. ResolveLock would
// not be safe, since it also ends a lock that has been prewritten in the meantime.
func (t *Txn) removePessimisticLocks(start, forUpdateTS uint64, keys [][]byte) error {
	return t.sendCommand(keys, func(p regionCall) wire.Call {
		return &kvrpcpb.PessimisticRollbackRequest{
			Context:      p.ctx,
			StartVersion: start,
			ForUpdateTs:  forUpdateTS,
			Keys:         p.keys,
		}
	}, nil)
}

// checkTxnStatus checks the transaction's status at the lock's primary key, and rolls the
// transaction back if it has expired as of the timestamp in the now argument. An error in the
// response means that the primary is not prewritten yet. For a pessimistic lock, the response shows
// only whether that lock may be removed, and is not the outcome of the transaction.
func (t *Txn) checkTxnStatus(l *kvrpcpb.LockInfo, reader, now uint64) (*kvrpcpb.CheckTxnStatusResponse, error) {
	for twoPhase := false; ; twoPhase = true {
		status, err := t.checkPrimary(l, reader, now, twoPhase)
		if err != nil {
			return nil, err
		}
		primary := status.GetLockInfo()
		if twoPhase || !primary.GetUseAsyncCommit() || !hasExpired(primary, now) {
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

// checkPrimary is like checkTxnStatus, but leaves an async commit undecided unless twoPhase is set.
// It handles a supposed primary whose own lock names another key. The transaction's deadline bounds
// the number of its calls.
func (t *Txn) checkPrimary(
	l *kvrpcpb.LockInfo, reader, now uint64, twoPhase bool,
) (*kvrpcpb.CheckTxnStatusResponse, error) {
	start := l.GetLockVersion()
	primary := l.GetPrimaryLock()
	var visited []string
	for {
		p, _, err := t.send([][]byte{primary}, true /* command */, func(p regionCall) wire.Call {
			return &kvrpcpb.CheckTxnStatusRequest{
				Context:                  p.ctx,
				PrimaryKey:               primary,
				LockTs:                   start,
				CallerStartTs:            reader,
				CurrentTs:                now,
				RollbackIfNotExist:       hasExpired(l, now),
				ForceSyncCommit:          twoPhase,
				ResolvingPessimisticLock: isPessimistic(l),
				VerifyIsPrimary:          true,
			}
		})
		if err != nil {
			return nil, err
		}
		status := p.GetTxn().GetCheckTxnStatus()
		other := status.GetError().GetPrimaryMismatch().GetLockInfo()
		switch {
		case status.GetError() == nil || status.GetError().GetTxnNotFound() != nil:
			return status, nil
		case other == nil:
			return nil, txnError(status.GetError())
		case isPessimistic(l): // l names a former primary
			return &kvrpcpb.CheckTxnStatusResponse{Action: kvrpcpb.Action_LockNotExistDoNothing}, nil
		case !hasExpired(l, now):
			return status, nil
		case isPessimistic(other): // a late request has locked the primary, which is not prewritten
			err = t.removePessimisticLocks(start, other.GetLockForUpdateTs(), p.keys)
		case !slices.Contains(visited, string(primary)):
			// Only a faulty client prewrites with several primaries, but its locks must not block
			// garbage collection. l shares the outcome of the key that it names.
			visited = append(visited, string(primary))
			primary = other.GetPrimaryLock()
		default: // the locks form a cycle, so there is no primary that could commit
			err = t.resolveLocks(start, 0, p.keys)
		}
		if err != nil {
			return nil, err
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
//
// A faulty client may have committed its primary key at a timestamp that another of its keys cannot
// accept. That key is rolled back, or its lock would block readers and garbage collection forever.
func (t *Txn) resolveLocks(start, commit uint64, keys [][]byte) error {
	if commit <= start {
		commit = 0
	}
	build := func(p regionCall) wire.Call {
		return &kvrpcpb.ResolveLockRequest{Context: p.ctx, StartVersion: start, CommitVersion: commit, Keys: p.keys}
	}
	for len(keys) > 0 {
		p, rest, err := t.send(keys, true /* command */, build)
		if err != nil {
			return err
		}
		refusal := p.GetTxn().GetResolveLock().GetError().GetCommitTsExpired()
		if refusal == nil {
			keys = rest
		} else if err := t.resolveLocks(start, 0, [][]byte{refusal.GetKey()}); err != nil {
			return err
		}
	}
	return nil
}

// PassLocks handles the locks that have blocked another client's read at readTS. It resolves the
// locks of transactions that have ended or expired, and makes live transactions commit after
// readTS. It returns the start timestamps of the latter, whose locks the read may ignore.
//
// If a transaction allows neither, as during an async commit, PassLocks waits briefly, and the
// repeated read may meet its locks again.
func (c *Client) PassLocks(locks []*kvrpcpb.LockInfo, readTS uint64) (bypassed []uint64, err error) {
	mustWait := false
	for _, group := range groupLocks(locks) {
		first := group[0]
		t := &Txn{o: c.newOp(readOp, "pass lock on", first.GetKey())}
		resolved, bypass, err := t.resolve(group, nil, readTS)
		if err != nil {
			return nil, err
		}
		if bypass {
			bypassed = append(bypassed, first.GetLockVersion())
		}
		mustWait = mustWait || (!resolved && !bypass)
	}
	if mustWait {
		c.p.Sleep(lockPollInterval)
	}
	return bypassed, nil
}

// lockGroup identifies the locks that can be resolved together.
type lockGroup struct {
	start       uint64
	primary     string
	pessimistic bool
}

func groupOf(l *kvrpcpb.LockInfo) lockGroup {
	return lockGroup{start: l.GetLockVersion(), primary: string(l.GetPrimaryLock()), pessimistic: isPessimistic(l)}
}

// groupLocks divides locks into their groups, in the order of their first locks.
func groupLocks(locks []*kvrpcpb.LockInfo) (groups [][]*kvrpcpb.LockInfo) {
	indexes := map[lockGroup]int{}
	for _, l := range locks {
		i, ok := indexes[groupOf(l)]
		if !ok {
			i = len(groups)
			indexes[groupOf(l)] = i
			groups = append(groups, nil)
		}
		groups[i] = append(groups[i], l)
	}
	return groups
}

// resolveAll resolves locks whether or not they have expired. It ends the transactions of
// prewritten locks, and only removes pessimistic ones.
func (c *Client) resolveAll(locks []*kvrpcpb.LockInfo) error {
	for _, group := range groupLocks(locks) {
		if err := c.resolveGroup(group); err != nil {
			return err
		}
	}
	return nil
}

// resolveGroup is like resolveAll for the locks of one lockGroup.
func (c *Client) resolveGroup(locks []*kvrpcpb.LockInfo) error {
	first := locks[0]
	keys := xslices.Map(locks, (*kvrpcpb.LockInfo).GetKey)
	t := &Txn{o: c.newOp(readOp, "resolve lock on", first.GetKey())}
	if isPessimistic(first) {
		return t.removePessimisticLocks(first.GetLockVersion(), latestTS, keys)
	}
	status, err := t.checkTxnStatus(first, 0, latestTS)
	if err != nil {
		return err
	}
	return t.resolveLocks(first.GetLockVersion(), status.GetCommitVersion(), keys)
}
