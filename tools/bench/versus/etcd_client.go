package main

import (
	"context"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"ordeal/internal/xslices"
)

// etcdClient calls etcd's gRPC API over one connection, as etcd's own client does.
type etcdClient struct{ kv pb.KVClient }

func (c etcdClient) get(ctx context.Context, key []byte) ([]byte, error) {
	resp, err := c.kv.Range(ctx, &pb.RangeRequest{Key: key})
	if err != nil || len(resp.Kvs) == 0 {
		return nil, err
	}
	return resp.Kvs[0].Value, nil
}

func (c etcdClient) put(ctx context.Context, key, value []byte) error {
	_, err := c.kv.Put(ctx, &pb.PutRequest{Key: key, Value: value})
	return err
}

func (c etcdClient) delete(ctx context.Context, key []byte) error {
	_, err := c.kv.DeleteRange(ctx, &pb.DeleteRangeRequest{Key: key})
	return err
}

func getOp(key []byte) *pb.RequestOp {
	return &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{Key: key}}}
}

func putOps(keys, values [][]byte) []*pb.RequestOp {
	ops := make([]*pb.RequestOp, len(keys))
	for i, key := range keys {
		ops[i] = &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: key, Value: values[i]}}}
	}
	return ops
}

func (c etcdClient) compareAndSwap(ctx context.Context, key, old, value []byte) (bool, error) {
	resp, err := c.kv.Txn(ctx, &pb.TxnRequest{
		Compare: []*pb.Compare{{Key: key, Target: pb.Compare_VALUE, TargetUnion: &pb.Compare_Value{Value: old}}},
		Success: putOps([][]byte{key}, [][]byte{value}),
		Failure: []*pb.RequestOp{getOp(key)},
	})
	return resp.GetSucceeded(), err
}

func (c etcdClient) putAll(ctx context.Context, keys, values [][]byte) error {
	_, err := c.kv.Txn(ctx, &pb.TxnRequest{Success: putOps(keys, values)})
	return err
}

func (c etcdClient) scan(ctx context.Context, start, end []byte, n int) ([][]byte, error) {
	resp, err := c.kv.Range(ctx, &pb.RangeRequest{Key: start, RangeEnd: end, Limit: int64(n)})
	return xslices.Map(resp.GetKvs(), func(kv *mvccpb.KeyValue) []byte { return kv.Value }), err
}

// update reads all keys in one call, and writes them if their revisions are unchanged. A failed
// comparison returns the current values, so a retry needs no further read.
func (c etcdClient) update(ctx context.Context, keys [][]byte, change func([][]byte) [][]byte, retry func() bool) error {
	gets := xslices.Map(keys, getOp)
	resp, err := c.kv.Txn(ctx, &pb.TxnRequest{Success: gets})
	for err == nil {
		req := &pb.TxnRequest{Failure: gets}
		values := make([][]byte, len(keys))
		for i, r := range resp.Responses {
			revision := &pb.Compare_ModRevision{}
			for _, kv := range r.GetResponseRange().Kvs {
				values[i], revision.ModRevision = kv.Value, kv.ModRevision
			}
			req.Compare = append(req.Compare, &pb.Compare{Key: keys[i], Target: pb.Compare_MOD, TargetUnion: revision})
		}
		req.Success = putOps(keys, change(values))
		if resp, err = c.kv.Txn(ctx, req); resp.GetSucceeded() {
			break
		}
		if err == nil && !retry() {
			return errConflict
		}
	}
	return err
}
