package client

import (
	"bytes"
	"context"
	"time"

	"ordeal/internal/proto/kvrpcpb"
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
// the same keys; the caller may then retry.
//
// It uses one-phase or async commit if possible, and releases its locks after it has returned.
func (c *Client) Transact(ctx context.Context, keys [][]byte, change func([]Value) []Write) error {
	var t *kvclient.Txn
	s, err := c.doAndKeep(ctx, func(kv *kvclient.Client) (err error) {
		if t, err = kv.Begin(kvclient.TxnOptions{}); err != nil {
			return err
		}
		read, err := t.Get(keys...)
		if err != nil {
			return err
		}
		var writes []*kvrpcpb.Mutation
		for _, w := range change(read) {
			m := &kvrpcpb.Mutation{Op: kvrpcpb.Op_Put, Key: bytes.Clone(w.Key), Value: w.Value} // the key outlives the call
			if w.Delete {
				m.Op, m.Value = kvrpcpb.Op_Del, nil
			}
			writes = append(writes, m)
		}
		return t.Decide(writes)
	})
	if err != nil || !t.HoldsLocks() {
		c.release(s)
		return err
	}
	c.releasing.RLock()
	go func() {
		defer c.releasing.RUnlock()
		defer c.release(s)
		ctx, cancel := context.WithTimeout(context.Background(), releaseTimeout)
		defer cancel()
		s.caller.Begin(ctx)
		t.Release(releaseTimeout)
	}()
	return nil
}

// releaseTimeout bounds the time that a committed transaction spends releasing its locks.
const releaseTimeout = time.Second
