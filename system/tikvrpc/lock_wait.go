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
	// lockWaitMax is how long a call waits for another transaction's lock, as in TiKV. The client
	// then checks whether that transaction is still alive, and retries.
	lockWaitMax = time.Second
	// lockPollInterval is the interval at which the lock is polled.
	lockPollInterval = 10 * time.Millisecond
	// lockGrace is how long a call waits for a lock before it registers the wait with PD's deadlock
	// detector.
	lockGrace = 50 * time.Millisecond
)

// pessimisticLock locks keys, waiting for other transactions' locks. The store does not track
// waiters, so nothing has to be transferred when the leader changes, and waiters acquire the lock
// in arbitrary order. PD tracks them to detect deadlocks.
func (s *Store) pessimisticLock(
	ctx context.Context, req *kvrpcpb.PessimisticLockRequest,
) *kvrpcpb.PessimisticLockResponse {
	tag := req.GetContext().GetResourceGroupTag() // the first attempt strips it from the context
	wait := lockWaitMax
	if ms := req.GetWaitTimeout(); ms != 0 {
		wait = min(wait, time.Duration(ms)*time.Millisecond)
	}
	end := s.Host.Now().Add(wait)
	for {
		got := s.sendAndWait(ctx, req).GetTxn().GetPessimisticLock()
		if len(got.GetErrors()) == 0 || got.GetErrors()[0].GetLocked() == nil {
			return got
		}
		lock := got.GetErrors()[0].GetLocked()

		// Poll briefly before involving PD's deadlock detector.
		grace := s.Host.Now().Add(lockGrace)
		if grace.Before(end) {
			if unlocked := s.waitForUnlock(ctx, grace, req, lock); unlocked {
				continue
			}
		}

		keyErr := s.waitOrDetectDeadlock(ctx, end, req, lock, &kvrpcpb.WaitForEntry{
			Txn:              req.GetStartVersion(),
			WaitForTxn:       lock.GetLockVersion(),
			Key:              lock.GetKey(),
			KeyHash:          keyHash(lock.GetKey()),
			ResourceGroupTag: tag,
		})
		if keyErr != nil {
			got.Errors = []*kvrpcpb.KeyError{keyErr}
			return got
		}
		if !s.Host.Now().Before(end) || ctx.Err() != nil {
			return got
		}
	}
}

// waitOrDetectDeadlock registers the wait w with PD, and waits until the lock is released or the
// deadline passes. It returns a key error if the caller should not retry, for one of two reasons:
// there is a deadlock, or the client must first observe the other transaction's write. As in TiKV,
// the second reason does not apply if the client accepts a lock on a key that has changed.
func (s *Store) waitOrDetectDeadlock(
	ctx context.Context, end time.Time,
	req *kvrpcpb.PessimisticLockRequest, lock *kvrpcpb.LockInfo, w *kvrpcpb.WaitForEntry,
) *kvrpcpb.KeyError {
	resp, err := s.Host.CallPD(ctx, newWaitForRequest(w, false /* ended */), end.Sub(s.Host.Now()))
	if cycle := resp.GetWaitFor().GetChain(); len(cycle) > 0 {
		// The chain ends with this wait. The edge before it names a key that this transaction
		// holds.
		held := cycle[max(len(cycle)-2, 0)]
		return &kvrpcpb.KeyError{Deadlock: &kvrpcpb.Deadlock{
			LockTs:          w.GetWaitForTxn(),
			LockKey:         w.GetKey(),
			WaitChain:       cycle,
			DeadlockKey:     held.GetKey(),
			DeadlockKeyHash: held.GetKeyHash(),
		}}
	}
	if err == nil {
		// Remove the edge in the background, even if the client has disconnected.
		defer s.Host.Go(func() {
			_, _ = s.Host.CallPD(context.WithoutCancel(ctx), newWaitForRequest(w, true /* ended */), CallTimeout)
		})
	}

	unlocked := s.waitForUnlock(ctx, end, req, lock)
	if !unlocked || isForceLock(req) {
		return nil
	}
	return &kvrpcpb.KeyError{Conflict: &kvrpcpb.WriteConflict{
		StartTs:    req.GetStartVersion(),
		ConflictTs: w.GetWaitForTxn(),
		Key:        w.GetKey(),
		Primary:    req.GetPrimaryLock(),
		Reason:     kvrpcpb.WriteConflict_PessimisticRetry,
	}}
}

// isForceLock reports whether the client accepts locks on keys that have changed since
// for_update_ts.
func isForceLock(req *kvrpcpb.PessimisticLockRequest) bool {
	return req.GetWakeUpMode() == kvrpcpb.PessimisticLockWakeUpMode_WakeUpModeForceLock
}

// newWaitForRequest returns the request that adds w to PD's wait-for graph or, if ended is set,
// removes it.
func newWaitForRequest(w *kvrpcpb.WaitForEntry, ended bool) *ordealpb.PDRequest {
	return &ordealpb.PDRequest{
		Body: &ordealpb.PDRequest_WaitFor{WaitFor: &ordealpb.WaitForRequest{Entry: w, Ended: ended}},
	}
}

// waitForUnlock waits until a lock is released, and reports whether that happened before the
// deadline.
func (s *Store) waitForUnlock(
	ctx context.Context, end time.Time, req *kvrpcpb.PessimisticLockRequest, lock *kvrpcpb.LockInfo,
) bool {
	for s.Host.Now().Before(end) && ctx.Err() == nil {
		s.Host.Sleep(lockPollInterval)
		// Scan the range that holds only the locked key.
		resp := s.sendAndWait(ctx, &kvrpcpb.ScanLockRequest{
			Context:    req.GetContext(),
			StartKey:   lock.GetKey(),
			MaxVersion: lock.GetLockVersion(),
			Limit:      1,
			EndKey:     append(bytes.Clone(lock.GetKey()), 0),
		})
		if len(resp.GetTxn().GetScanLock().GetLocks()) == 0 {
			return true // or the region has changed, which the next attempt detects
		}
	}
	return false
}

// keyHash returns the hash that identifies a key in deadlock reports.
func keyHash(key []byte) uint64 {
	h := fnv.New64a()
	_, _ = h.Write(key) // never fails
	return h.Sum64()
}
