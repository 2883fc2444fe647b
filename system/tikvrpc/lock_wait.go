package tikvrpc

import (
	"bytes"
	"context"
	"hash/fnv"
	"time"

	"ordeal/internal/proto/kvrpcpb"
	"ordeal/internal/proto/ordealpb"
)

const (
	// lockWaitMax is how long a call waits for the lock of another transaction, as in TiKV. Clients then see whether the
	// other one is alive, and come again.
	lockWaitMax = time.Second
	// lockPause is the pause between two looks at the lock.
	lockPause = 10 * time.Millisecond
	// lockGrace is how long a lock may take to end without more ado: PD hears of longer waits.
	lockGrace = 50 * time.Millisecond
)

// pessimisticLock locks keys, and waits for the locks of others. Those who wait are not known to the store, so that nothing has
// to be handed over if the leader changes; they get the lock in any order. PD knows them, and finds deadlocks.
func (s *Store) pessimisticLock(ctx context.Context, req *kvrpcpb.PessimisticLockRequest) *kvrpcpb.PessimisticLockResponse {
	wait, tag := lockWaitMax, req.GetContext().GetResourceGroupTag()
	if ms := req.GetWaitTimeout(); ms != 0 {
		wait = min(wait, time.Duration(ms)*time.Millisecond)
	}
	for end := s.Host.Now().Add(wait); ; {
		got := s.wait(ctx, req).GetTxn().GetPessimisticLock()
		if len(got.GetErrors()) == 0 || got.GetErrors()[0].GetLocked() == nil {
			return got
		}
		met := got.GetErrors()[0].GetLocked()
		grace := s.Host.Now().Add(lockGrace)
		if grace.Before(end) && s.lockEnds(ctx, grace, req, met) {
			continue
		}
		why := s.awaitLock(ctx, end, req, met, &kvrpcpb.WaitForEntry{
			Txn: req.GetStartVersion(), WaitForTxn: met.GetLockVersion(), Key: met.GetKey(), KeyHash: keyHash(met.GetKey()),
			ResourceGroupTag: tag,
		})
		if why != nil {
			got.Errors = []*kvrpcpb.KeyError{why}
			return got
		} else if !s.Host.Now().Before(end) || ctx.Err() != nil {
			return got
		}
	}
}

// awaitLock waits until a lock has ended, or until its time is over. It returns why the caller should not try again: there is a
// deadlock, or the caller has to look at what the other transaction has done. That is so in TiKV unless the client can do with a
// lock of a key that has changed since.
func (s *Store) awaitLock(ctx context.Context, end time.Time, req *kvrpcpb.PessimisticLockRequest, met *kvrpcpb.LockInfo,
	w *kvrpcpb.WaitForEntry) *kvrpcpb.KeyError {
	resp, err := s.Host.AskPD(ctx, waitFor(w, false), end.Sub(s.Host.Now()))
	if circle := resp.GetWaitFor().GetChain(); len(circle) > 0 {
		held := circle[max(len(circle)-2, 0)]
		return &kvrpcpb.KeyError{Deadlock: &kvrpcpb.Deadlock{
			LockTs: w.GetWaitForTxn(), LockKey: w.GetKey(), WaitChain: circle, DeadlockKey: held.GetKey(), DeadlockKeyHash: held.GetKeyHash(),
		}}
	}
	if err == nil {
		defer s.Host.Go(func() { _, _ = s.Host.AskPD(context.WithoutCancel(ctx), waitFor(w, true), CallMax) })
	}
	if !s.lockEnds(ctx, end, req, met) || forced(req) {
		return nil
	}
	return &kvrpcpb.KeyError{Conflict: &kvrpcpb.WriteConflict{
		StartTs: req.GetStartVersion(), ConflictTs: w.GetWaitForTxn(), Key: w.GetKey(), Primary: req.GetPrimaryLock(),
		Reason: kvrpcpb.WriteConflict_PessimisticRetry,
	}}
}

// forced says whether a client takes locks of keys that have changed since for_update_ts.
func forced(req *kvrpcpb.PessimisticLockRequest) bool {
	return req.GetWakeUpMode() == kvrpcpb.PessimisticLockWakeUpMode_WakeUpModeForceLock
}

func waitFor(w *kvrpcpb.WaitForEntry, ended bool) *ordealpb.PDRequest {
	return &ordealpb.PDRequest{Body: &ordealpb.PDRequest_WaitFor{WaitFor: &ordealpb.WaitForRequest{Entry: w, Ended: ended}}}
}

// lockEnds waits until a lock has ended, and says whether it has in time.
func (s *Store) lockEnds(ctx context.Context, end time.Time, req *kvrpcpb.PessimisticLockRequest, met *kvrpcpb.LockInfo) bool {
	for s.Host.Now().Before(end) && ctx.Err() == nil {
		s.Host.Sleep(lockPause)
		now := s.wait(ctx, &kvrpcpb.ScanLockRequest{
			Context: req.GetContext(), StartKey: met.GetKey(), MaxVersion: met.GetLockVersion(), Limit: 1,
			EndKey: append(bytes.Clone(met.GetKey()), 0),
		}).GetTxn().GetScanLock()
		if len(now.GetLocks()) == 0 {
			return true // or the region has changed, as the next attempt shows
		}
	}
	return false
}

// keyHash names a key in reports of deadlocks.
func keyHash(key []byte) uint64 {
	h := fnv.New64a()
	_, _ = h.Write(key) // it never fails
	return h.Sum64()
}
