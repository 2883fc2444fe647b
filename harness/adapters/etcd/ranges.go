package etcd

import (
	"cmp"
	"context"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"ordeal/checker"
	"ordeal/workloads"
)

// bound encodes the start or the end of a range, where "" means unbounded. In etcd's API, the zero
// byte is the lowest key and, as an end, stands for no upper bound.
func bound(key string) []byte { return []byte(cmp.Or(key, "\x00")) }

// Scan implements workloads.Ranges. The range includes start and excludes end, and a limit of 0
// means no limit. All pairs are read at one revision.
func (c *client) Scan(ctx context.Context, start, end string, limit int, reverse bool) (pairs []checker.KV, err error) {
	request := &pb.RangeRequest{
		Key:          bound(start),
		RangeEnd:     bound(end),
		Limit:        int64(limit),
		Serializable: c.serializable,
	}
	if reverse {
		request.SortOrder = pb.RangeRequest_DESCEND
	}
	r, err := kv(c).Range(ctx, request)
	if err != nil {
		return nil, err
	}
	for _, found := range r.Kvs {
		pairs = append(pairs, checker.KV{Key: string(found.Key), Value: string(found.Value)})
	}
	return pairs, nil
}

// DeleteRange implements workloads.Ranges. etcd deletes a range atomically, so there is never a
// partial result to return.
func (c *client) DeleteRange(ctx context.Context, start, end string) (done string, err error) {
	_, err = kv(c).DeleteRange(ctx, &pb.DeleteRangeRequest{Key: bound(start), RangeEnd: bound(end)})
	return "", err
}

// BatchGet implements workloads.Batches. It reads all keys at one revision.
func (c *client) BatchGet(ctx context.Context, keys []string) ([]workloads.Value, error) {
	return c.Transact(ctx, keys, nil)
}

// BatchPut implements workloads.Batches. It writes all pairs atomically. etcd rejects a transaction
// that writes one key twice.
func (c *client) BatchPut(ctx context.Context, pairs []checker.KV) error {
	return commit(ctx, c, &pb.TxnRequest{Success: putOps(pairs)})
}

// putOps returns the operations that write pairs.
func putOps(pairs []checker.KV) (ops []*pb.RequestOp) {
	for _, p := range pairs {
		ops = append(ops, putOp(p.Key, p.Value))
	}
	return ops
}
