package ordealkv

import (
	"context"

	"ordeal/checker"
	"ordeal/cluster"
	"ordeal/harness/process"
	"ordeal/internal/xslices"
	"ordeal/system/client"
	"ordeal/workloads"
)

// Dial implements process.Adapter. It returns the client that applications import, which connects
// to the stores as TiKV's clients do: with batched gRPC requests served by system/server.
func (a *adapter) Dial(context.Context, *process.Node) (process.Client, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	members := xslices.Map(a.pdMembers, func(n *process.Node) string { return n.Addr(clientsPort) })
	c, err := client.New(members, client.Options{})
	if a.txn {
		return txnClient{rawClient{c}}, err
	}
	return rawClient{c}, err
}

func valueOf(v client.Value) workloads.Value {
	return workloads.Value{Value: string(v.Value), Found: v.Found}
}

// rawClient adapts a client.Client to workloads.KV. Its errors pass through cluster.Classify.
type rawClient struct{ c *client.Client }

// Get implements workloads.KV.
func (r rawClient) Get(ctx context.Context, key string) (workloads.Value, error) {
	value, found, err := r.c.Get(ctx, []byte(key))
	return valueOf(client.Value{Value: value, Found: found}), cluster.Classify(err)
}

// Put implements workloads.KV.
func (r rawClient) Put(ctx context.Context, key, value string) error {
	err := r.c.Put(ctx, []byte(key), []byte(value))
	return cluster.Classify(err)
}

// Delete implements workloads.KV.
func (r rawClient) Delete(ctx context.Context, key string) error {
	err := r.c.Delete(ctx, []byte(key))
	return cluster.Classify(err)
}

// CompareAndSwap implements workloads.KV.
func (r rawClient) CompareAndSwap(
	ctx context.Context, key string, old workloads.Value, value string,
) (workloads.Swap, error) {
	expected := client.Value{Value: []byte(old.Value), Found: old.Found}
	swapped, seen, err := r.c.CompareAndSwap(ctx, []byte(key), expected, []byte(value))
	return workloads.Swap{Swapped: swapped, Seen: new(valueOf(seen))}, cluster.Classify(err)
}

// Close implements process.Client. It only closes connections, so an error is of no consequence.
func (r rawClient) Close() { _ = r.c.Close() }

// txnClient is the client for a transactional cluster, which rejects raw requests.
type txnClient struct{ rawClient }

// Transact implements workloads.Transactions.
func (t txnClient) Transact(
	ctx context.Context, keys []string, change func([]workloads.Value) []checker.KV,
) (seen []workloads.Value, err error) {
	raw := xslices.Map(keys, func(key string) []byte { return []byte(key) })
	err = t.c.Transact(ctx, raw, func(values []client.Value) []client.Write {
		seen = append(seen, xslices.Map(values, valueOf)...)
		if change == nil {
			return nil
		}
		return xslices.Map(change(seen), func(w checker.KV) client.Write {
			return client.Write{Key: []byte(w.Key), Value: []byte(w.Value)}
		})
	})
	return seen, cluster.Classify(err)
}

// Get implements workloads.KV with a read-only transaction.
func (t txnClient) Get(ctx context.Context, key string) (workloads.Value, error) {
	seen, err := t.Transact(ctx, []string{key}, nil)
	if err != nil {
		return workloads.Value{}, err
	}
	return seen[0], nil
}
