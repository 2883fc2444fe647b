package client

import (
	"context"

	"ordeal/internal/proto/kvrpcpb"
	"ordeal/system/kvclient"
)

// Write gives a key a value in a transaction, or deletes it.
type Write struct {
	Key, Value []byte
	Delete     bool
}

// Transact runs a transaction with snapshot isolation, in a cluster that was started with -api=txn. It reads keys, which
// may be none, and gives their values to change. Then it makes all writes that change returns, or none. It fails with
// ErrConflict if another transaction has written one of their keys meanwhile; the caller may then try again.
func (c *Client) Transact(ctx context.Context, keys [][]byte, change func([]Value) []Write) error {
	return c.do(ctx, func(kv *kvclient.Client) error {
		t, err := kv.Begin(kvclient.TxnOptions{})
		if err != nil {
			return err
		}
		read, err := t.Get(keys...)
		if err != nil {
			return err
		}
		values := make([]Value, len(read))
		for i, v := range read {
			values[i] = Value{Value: v.Value, Found: v.Found}
		}
		var writes []*kvrpcpb.Mutation
		for _, w := range change(values) {
			m := &kvrpcpb.Mutation{Op: kvrpcpb.Op_Put, Key: w.Key, Value: w.Value}
			if w.Delete {
				m.Op, m.Value = kvrpcpb.Op_Del, nil
			}
			writes = append(writes, m)
		}
		return t.Commit(writes)
	})
}
