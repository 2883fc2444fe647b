package client

import (
	"context"
	"sync"

	"google.golang.org/grpc"

	"ordeal/internal/proto/kvrpcpb"
	"ordeal/internal/proto/pdpb"
	"ordeal/system/kvclient"
	"ordeal/system/tikvrpc"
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

// timestamps asks one member of PD for timestamps, in one round after the other.
type timestamps struct {
	// asking is held during a request.
	asking sync.Mutex

	mu     sync.Mutex
	rounds tikvrpc.Timestamps[chan struct{}]
}

// take fills in an answer with one timestamp.
func (t *timestamps) take(ctx context.Context, conn *grpc.ClientConn, header *pdpb.RequestHeader, into *pdpb.TsoResponse) error {
	t.mu.Lock()
	r, before := t.rounds.Join()
	if before == 0 {
		r.Waiting = make(chan struct{})
		go t.ask(conn, header)
	}
	t.mu.Unlock()
	select {
	case <-r.Waiting:
		return r.Share(before, into)
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (t *timestamps) ask(conn *grpc.ClientConn, header *pdpb.RequestHeader) {
	t.asking.Lock()
	defer t.asking.Unlock()
	t.mu.Lock()
	r, req := t.rounds.Begin(header)
	t.mu.Unlock()
	ctx, cancel := context.WithTimeout(context.Background(), membersMax)
	defer cancel()
	r.Err = conn.Invoke(ctx, "/pdpb.PD/Tso", req, &r.Resp)
	close(r.Waiting)
}
