package tikvrpc

import (
	"bytes"
	"context"
	"hash/fnv"
	"math"
	"time"

	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/region"
)

const (
	// holderWaitMax is how long a call waits for one transaction, as in TiKV. The client then
	// checks whether that transaction is still alive, and retries. It is also the default
	// wait_timeout.
	holderWaitMax = time.Second
	// queueWaitMax is how long a call waits in a queue that advances, if its wait_timeout allows.
	queueWaitMax = 5 * time.Second
	// detectDelayMin is how long a call waits for one transaction before it registers the wait with
	// PD's deadlock detector. The delay doubles with each registration, so that a long queue does
	// not flood PD whenever it advances.
	detectDelayMin = 50 * time.Millisecond
	// detectDelayMax bounds that delay.
	detectDelayMax = 400 * time.Millisecond
)

// lockCall is a pessimistic lock request in progress.
type lockCall struct {
	*Store
	req *kvrpcpb.PessimisticLockRequest
	// tag is the request's resource group tag, which the first attempt strips from its context.
	tag []byte
	// deadline is the time after which the call no longer waits.
	deadline time.Time
	// detectDelay is the current delay; see detectDelayMin.
	detectDelay time.Duration
	// edge is the wait that is registered with PD, or nil.
	edge *kvrpcpb.WaitForEntry
}

// pessimisticLock locks keys. If another transaction holds one of them, the call waits in that
// key's queue. As in TiKV, its turn comes as a write conflict, because the client must observe the
// other transaction's write. A client that accepts a lock on a changed key gets the lock instead.
func (s *Store) pessimisticLock(
	ctx context.Context, req *kvrpcpb.PessimisticLockRequest,
) *kvrpcpb.PessimisticLockResponse {
	c := s.newLockCall(req)
	for {
		resp, w := c.attempt(ctx)
		if w == nil {
			return resp
		}
		lock := resp.GetErrors()[0].GetLocked()
		status, deadlock := c.wait(ctx, w)
		s.locks.leave(w)
		c.unregister(ctx)
		switch {
		case deadlock != nil:
			resp.Errors = []*kvrpcpb.KeyError{{Deadlock: deadlock}}
			return resp
		case status.state == woken && !isForceLock(req):
			resp.Errors = []*kvrpcpb.KeyError{{Conflict: &kvrpcpb.WriteConflict{
				StartTs:    req.GetStartVersion(),
				ConflictTs: lock.GetLockVersion(),
				Key:        lock.GetKey(),
				Primary:    req.GetPrimaryLock(),
				Reason:     kvrpcpb.WriteConflict_PessimisticRetry,
			}}}
			return resp
		case status.state == waiting && status.holder == lock.GetLockVersion():
			return resp
		case status.state == waiting:
			c.deadline = s.Host.Now() // a last attempt reports the current lock
		}
	}
}

// newLockCall returns the state of a call that begins now.
func (s *Store) newLockCall(req *kvrpcpb.PessimisticLockRequest) *lockCall {
	timeout := holderWaitMax
	if ms := req.GetWaitTimeout(); ms != 0 {
		timeout = time.Duration(min(max(ms, 0), queueWaitMax.Milliseconds())) * time.Millisecond
	}
	// A transaction that locks only its primary key rarely holds another lock.
	delay := detectDelayMin
	if all := req.GetMutations(); len(all) == 1 && bytes.Equal(all[0].GetKey(), req.GetPrimaryLock()) {
		delay = detectDelayMax
	}
	return &lockCall{
		Store:       s,
		req:         req,
		tag:         req.GetContext().GetResourceGroupTag(),
		deadline:    s.Host.Now().Add(timeout),
		detectDelay: min(delay, timeout/2),
	}
}

// attempt sends the request to the store. If the call must wait for the lock in the response's
// first error, attempt also returns its waiter.
func (c *lockCall) attempt(ctx context.Context) (resp *kvrpcpb.PessimisticLockResponse, w *waiter) {
	if err := ctx.Err(); err != nil {
		return &kvrpcpb.PessimisticLockResponse{RegionError: region.ServerIsBusy(err.Error())}, nil
	}
	sent := c.Host.Now()
	c.locks.claim(c.req, sent)
	c.Host.Wait(1, func(done func()) {
		// The callback joins the queue, so that the store's next response cannot overtake it.
		c.send(ctx, c.req, func(got *ordealpb.Response) {
			defer done()
			resp = got.GetTxn().GetPessimisticLock()
			now := c.Host.Now()
			if len(resp.GetErrors()) == 0 || resp.GetErrors()[0].GetLocked() == nil || !now.Before(c.deadline) {
				return
			}
			w = c.locks.join(c.req.GetStartVersion(), resp.GetErrors()[0].GetLocked(), c.Host.NewSignal(), sent, now)
			if w == nil {
				resp = &kvrpcpb.PessimisticLockResponse{RegionError: region.ServerIsBusy("too many lock waiters")}
			}
		})
	})
	return resp, w
}

// wait blocks until w's wait ends, and returns its last status. The state is still waiting if the
// call has timed out, is canceled, or would close the returned deadlock.
func (c *lockCall) wait(ctx context.Context, w *waiter) (waitStatus, *kvrpcpb.Deadlock) {
	joined := c.Host.Now()
	for {
		now := c.Host.Now()
		status := c.locks.poll(w, c.edge != nil /* followsHolder */, now)
		if status.holder != c.edge.GetWaitForTxn() {
			c.unregister(ctx)
		}
		waited := min(now.Sub(joined), now.Sub(status.changed)) // for the current holder
		remaining := min(c.deadline.Sub(now), holderWaitMax-waited)
		switch {
		// The holder is the waiter's own transaction if the client has repeated the request.
		case status.state != waiting || status.holder == w.txn || remaining <= 0 || ctx.Err() != nil:
			return status, nil
		case status.mustProbe:
			c.probe(ctx, w.queue, status.holder)
		case c.edge == nil && status.holder != 0 && waited >= c.detectDelay:
			if deadlock := c.register(ctx, []byte(w.queue.key), status.holder, remaining); deadlock != nil {
				return status, deadlock
			}
		default:
			pause := remaining
			if status.holder == 0 {
				pause = min(pause, c.detectDelay)
			} else if c.edge == nil {
				pause = min(pause, c.detectDelay-waited)
			}
			if !status.due.IsZero() {
				pause = min(pause, status.due.Sub(now))
			}
			w.signal.Wait(ctx, pause)
		}
	}
}

// probe starts a read of the lock that the given transaction is believed to hold. The response
// updates the queue, or ends all its waits if the region or its leader has changed.
func (c *lockCall) probe(ctx context.Context, q *lockQueue, holder uint64) {
	scan := &kvrpcpb.ScanLockRequest{
		Context:    c.req.GetContext(),
		StartKey:   []byte(q.key),
		EndKey:     []byte(q.key + "\x00"),
		MaxVersion: math.MaxUint64,
		Limit:      1,
	}
	c.send(ctx, scan, func(resp *ordealpb.Response) {
		got := resp.GetTxn().GetScanLock()
		switch err := got.GetRegionError(); {
		case err.GetServerIsBusy() != nil || err.GetUndeterminedResult() != nil:
			// New attempts of all waiters would only add to the load.
		case err != nil:
			c.locks.dismiss(q)
		case len(got.GetLocks()) == 0:
			c.locks.correct(q, holder, 0, c.Host.Now())
		default:
			c.locks.correct(q, holder, got.GetLocks()[0].GetLockVersion(), c.Host.Now())
		}
	})
}

// register adds the call's wait to PD's wait-for graph, or returns the deadlock that it would
// close.
func (c *lockCall) register(ctx context.Context, key []byte, holder uint64, timeout time.Duration) *kvrpcpb.Deadlock {
	c.detectDelay = min(2*c.detectDelay, detectDelayMax)
	edge := &kvrpcpb.WaitForEntry{
		Txn:              c.req.GetStartVersion(),
		WaitForTxn:       holder,
		Key:              key,
		KeyHash:          keyHash(key),
		ResourceGroupTag: c.tag,
	}
	// If PD does not respond, a deadlock is detected when the client retries.
	resp, _ := c.Host.CallPD(ctx, newWaitForRequest(edge, false /* ended */), timeout)
	cycle := resp.GetWaitFor().GetChain()
	if len(cycle) == 0 {
		c.edge = edge
		return nil
	}
	// The chain ends with this wait. The edge before it names a key that this transaction holds.
	held := cycle[max(len(cycle)-2, 0)]
	return &kvrpcpb.Deadlock{
		LockTs:          holder,
		LockKey:         key,
		WaitChain:       cycle,
		DeadlockKey:     held.GetKey(),
		DeadlockKeyHash: held.GetKeyHash(),
	}
}

// unregister removes the call's edge, if any, in the background, even if the client has
// disconnected.
func (c *lockCall) unregister(ctx context.Context) {
	if c.edge == nil {
		return
	}
	req := newWaitForRequest(c.edge, true /* ended */)
	c.edge = nil
	c.Host.Go(func() {
		_, _ = c.Host.CallPD(context.WithoutCancel(ctx), req, holderWaitMax) // otherwise the edge expires
	})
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

// keyHash returns the hash that identifies a key in deadlock reports.
func keyHash(key []byte) uint64 {
	h := fnv.New64a()
	_, _ = h.Write(key) // never fails
	return h.Sum64()
}
