package etcd

import (
	"cmp"
	"context"

	"ordeal/checker"
	"ordeal/workloads"
)

// keyRange is a request for [Key, End).
type keyRange struct {
	keyRequest
	End   []byte `json:"range_end"`
	Limit int    `json:"limit,omitempty"`
	Order string `json:"sort_order,omitempty"`
}

func rangeOf(start, end string) keyRange {
	const unbounded = "\x00"
	return keyRange{keyRequest: keyRequest{Key: []byte(cmp.Or(start, unbounded))}, End: []byte(cmp.Or(end, unbounded))}
}

// Scan implements workloads.Ranges.
func (c *client) Scan(ctx context.Context, start, end string, limit int, reverse bool) (pairs []checker.KV, err error) {
	r := rangeOf(start, end)
	if r.Limit, r.Serializable = limit, c.serializable; reverse {
		r.Order = "DESCEND"
	}
	var a rangeResponse
	err = c.call(ctx, "kv/range", r, &a)
	for _, kv := range a.Kvs {
		pairs = append(pairs, checker.KV{Key: string(kv.Key), Value: string(kv.Value)})
	}
	return pairs, err
}

// DeleteRange implements workloads.Ranges.
func (c *client) DeleteRange(ctx context.Context, start, end string) (done string, err error) {
	return "", c.call(ctx, "kv/deleterange", rangeOf(start, end), nil)
}

// BatchGet implements workloads.Batches.
func (c *client) BatchGet(ctx context.Context, keys []string) ([]workloads.Value, error) {
	return c.Transact(ctx, keys, nil)
}

// BatchPut implements workloads.Batches.
func (c *client) BatchPut(ctx context.Context, pairs []checker.KV) error {
	var write txn
	for _, p := range pairs {
		write.Success = append(write.Success, operation{Put: &pair{[]byte(p.Key), []byte(p.Value)}})
	}
	return c.call(ctx, "kv/txn", write, nil)
}
