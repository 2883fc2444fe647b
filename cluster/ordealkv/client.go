package ordealkv

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"ordeal/checker"
	"ordeal/checker/txn"
	"ordeal/cluster/internal/workloadkv"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/xslices"
	"ordeal/servers/adapters/spec"
	"ordeal/system/client"
	"ordeal/system/kvclient"
	"ordeal/workloads"
)

// Protocol is the client that applications import, which connects to the stores as TiKV's clients
// do. Its address lists the client addresses of PD's members.
var Protocol = spec.NewProtocol("ordeal", newClient)

// options holds the client's keys in the file.
type options struct {
	// Transactions declares that the stores run with `-api=txn`, and so reject raw requests.
	//
	// Example: $IS_TXN
	Transactions bool `yaml:"transactions"`
}

// storeClient adapts a client.Client to the interfaces of package workloads. Its errors pass
// through workloadkv.Classify.
type storeClient struct {
	c       *client.Client
	options options
	// positions has one element for each response from which the result of the last call was
	// assembled.
	positions []workloads.LogPosition
}

// newClient returns a client that connects on its first call.
func newClient(address string, o options) (*storeClient, error) {
	c, err := client.New(strings.Split(address, ","), client.Options{})
	return &storeClient{c: c, options: o}, err
}

// call performs the one request of f, and records its positions.
func call[T any](ctx context.Context, s *storeClient, f func(*workloadkv.KV) (T, error)) (result T, err error) {
	s.positions = nil
	err = s.c.Do(ctx, func(c *kvclient.Client) (err error) {
		kv := workloadkv.NewKV(c, nil /* onStats */)
		kv.PageBytes = region.ScanBytesMax
		result, err = f(kv)
		s.positions = kv.Positions()
		return err
	})
	return result, workloadkv.Classify(err)
}

// write is like call, for a request without a result.
func write(ctx context.Context, s *storeClient, f func(*workloadkv.KV) error) error {
	_, err := call(ctx, s, func(kv *workloadkv.KV) (struct{}, error) { return struct{}{}, f(kv) })
	return err
}

// Positions implements workloads.LogPositions. A call that spans regions is not atomic.
func (s *storeClient) Positions() []workloads.LogPosition { return s.positions }

// Get implements workloads.KV. A transactional cluster needs a read-only transaction.
func (s *storeClient) Get(ctx context.Context, key string) (workloads.Value, error) {
	if !s.options.Transactions {
		return call(ctx, s, func(kv *workloadkv.KV) (workloads.Value, error) { return kv.Get(ctx, key) })
	}
	seen, err := s.Transact(ctx, []string{key}, nil /* change */)
	if err != nil {
		return workloads.Value{}, err
	}
	return seen[0], nil
}

// Put implements workloads.KV.
func (s *storeClient) Put(ctx context.Context, key, value string) error {
	return write(ctx, s, func(kv *workloadkv.KV) error { return kv.Put(ctx, key, value) })
}

// Delete implements workloads.KV.
func (s *storeClient) Delete(ctx context.Context, key string) error {
	return write(ctx, s, func(kv *workloadkv.KV) error { return kv.Delete(ctx, key) })
}

// CompareAndSwap implements workloads.KV.
func (s *storeClient) CompareAndSwap(
	ctx context.Context, key string, old workloads.Value, value string,
) (workloads.Swap, error) {
	return call(ctx, s, func(kv *workloadkv.KV) (workloads.Swap, error) {
		return kv.CompareAndSwap(ctx, key, old, value)
	})
}

// CompareAndDelete implements workloads.CompareAndDeleter.
func (s *storeClient) CompareAndDelete(ctx context.Context, key, old string) (workloads.Swap, error) {
	return call(ctx, s, func(kv *workloadkv.KV) (workloads.Swap, error) { return kv.CompareAndDelete(ctx, key, old) })
}

// Scan implements workloads.Ranges.
func (s *storeClient) Scan(ctx context.Context, start, end string, limit int, reverse bool) ([]checker.KV, error) {
	return call(ctx, s, func(kv *workloadkv.KV) ([]checker.KV, error) {
		return kv.Scan(ctx, start, end, limit, reverse)
	})
}

// DeleteRange implements workloads.Ranges.
func (s *storeClient) DeleteRange(ctx context.Context, start, end string) (done string, err error) {
	return call(ctx, s, func(kv *workloadkv.KV) (string, error) { return kv.DeleteRange(ctx, start, end) })
}

// BatchGet implements workloads.Batches.
func (s *storeClient) BatchGet(ctx context.Context, keys []string) ([]workloads.Value, error) {
	return call(ctx, s, func(kv *workloadkv.KV) ([]workloads.Value, error) { return kv.BatchGet(ctx, keys) })
}

// BatchPut implements workloads.Batches.
func (s *storeClient) BatchPut(ctx context.Context, pairs []checker.KV) error {
	return write(ctx, s, func(kv *workloadkv.KV) error { return kv.BatchPut(ctx, pairs) })
}

// Transact implements workloads.Transactions.
func (s *storeClient) Transact(
	ctx context.Context, keys []string, change func([]workloads.Value) []checker.KV,
) (seen []workloads.Value, err error) {
	s.positions = nil
	if !s.options.Transactions {
		return nil, workloads.NoEffect(fmt.Errorf("%w with -api=raw", errors.ErrUnsupported))
	}
	raw := xslices.Map(keys, func(key string) []byte { return []byte(key) })
	err = s.c.Transact(ctx, raw, func(values []client.Value) ([]client.Write, error) {
		seen = xslices.Map(values, func(v client.Value) workloads.Value {
			return workloads.Value{Value: string(v.Value), Found: v.Found}
		})
		if change == nil {
			return nil, nil
		}
		return xslices.Map(change(seen), func(w checker.KV) client.Write {
			return client.Write{Key: []byte(w.Key), Value: []byte(w.Value)}
		}), nil
	})
	return seen, workloadkv.Classify(err)
}

// Isolation implements harness.Isolated.
func (*storeClient) Isolation() txn.Level { return txn.StrongSnapshotIsolation }

// Close implements servers.Client. It only closes connections, so an error is of no consequence.
func (s *storeClient) Close() { _ = s.c.Close() }
