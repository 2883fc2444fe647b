package client

import (
	"bytes"
	"context"
	"time"

	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/system/kvclient"
)

// Write is a transaction's mutation of one key. It sets Key to Value, or removes Key if Delete is
// set.
type Write struct {
	Key, Value []byte
	Delete     bool
}

// Transact runs a transaction with snapshot isolation on a cluster started with -api=txn. It reads
// the given keys, if any, passes their values to the change function, and atomically applies the
// writes that the function returns. It returns ErrConflict if a concurrent transaction wrote one of
// the same keys; the caller may then retry. If the function returns an error, Transact writes
// nothing and returns that error.
//
// It uses one-phase or async commit if possible, and releases its locks after it has returned.
func (c *Client) Transact(ctx context.Context, keys [][]byte, change func([]Value) ([]Write, error)) error {
	if change == nil {
		return errNilFunction
	}
	if err := kvclient.CheckTxnKeys(keys); err != nil {
		return err
	}
	return c.Do(ctx, func(kv *kvclient.Client) error {
		t, err := kv.Begin(kvclient.TxnOptions{})
		if err != nil {
			return err
		}
		read, err := t.Get(keys...)
		if err != nil {
			return err
		}
		// The transaction has no locks yet, so abandoning it rolls it back.
		changes, err := change(read)
		if err != nil || len(changes) == 0 {
			return err
		}
		if err := checkContext(ctx); err != nil {
			return err
		}

		var writes []*kvrpcpb.Mutation
		for _, w := range changes {
			// The key is copied because its lock is released after the call has returned.
			m := &kvrpcpb.Mutation{Op: kvrpcpb.Op_Put, Key: bytes.Clone(w.Key), Value: w.Value}
			if w.Delete {
				m.Op = kvrpcpb.Op_Del
				m.Value = nil
			}
			writes = append(writes, m)
		}
		err = t.Decide(writes)
		c.queueLocks(t.Locks())
		return err
	})
}

const (
	// releaseTimeout bounds the time to release one batch of locks.
	releaseTimeout = time.Second
	// queuedLocksMax bounds the locks that wait for their release in one region. Further locks
	// remain until another transaction resolves them.
	queuedLocksMax = 1 << 16
)

// queueLocks releases locks in the background. Each region has one call in flight, and the locks
// that arrive meanwhile share the next call.
func (c *Client) queueLocks(locks []kvclient.Lock) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, l := range locks {
		queue, active := c.queuedLocks[l.Region]
		if !active {
			go c.releaseLocks(l.Region)
		}
		if len(queue) < queuedLocksMax {
			c.queuedLocks[l.Region] = append(queue, l)
		}
	}
}

// releaseLocks releases a region's queued locks until there are none. It does not count against
// Options.CallsMax, because the calls in progress may be waiting for these locks.
func (c *Client) releaseLocks(region uint64) {
	for locks := c.takeLocks(region); len(locks) > 0; locks = c.takeLocks(region) {
		ctx, cancel := context.WithTimeout(context.Background(), releaseTimeout)
		// After a failure, other transactions resolve the remaining locks.
		_ = c.withSession(ctx, func(kv *kvclient.Client) error { return kv.Release(locks, releaseTimeout) })
		cancel()
	}
}

// takeLocks removes the next batch from a region's queue. If there is none, the region becomes
// inactive.
func (c *Client) takeLocks(region uint64) []kvclient.Lock {
	c.mu.Lock()
	defer c.mu.Unlock()
	queue := c.queuedLocks[region]
	n := min(len(queue), kvclient.ReleaseMax)
	c.queuedLocks[region] = queue[n:]
	if n == 0 {
		delete(c.queuedLocks, region)
	}
	return queue[:n]
}

// isReleasing reports whether any locks are queued or being released.
func (c *Client) isReleasing() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.queuedLocks) > 0
}
