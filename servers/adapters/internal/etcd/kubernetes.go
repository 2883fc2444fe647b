package etcd

import (
	"context"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"ordeal/workloads"
)

// kubernetesClient sends only the requests that Kubernetes uses for a single key. Every write is
// preceded by a read and is conditional on the mod revision that the read returned. The underlying
// client is not embedded, because its other methods would enable unsupported workloads.
type kubernetesClient struct{ full *client }

// registry is the prefix of all keys, as in Kubernetes.
const registry = "/registry/"

// Close closes the underlying client.
func (c kubernetesClient) Close() { c.full.Close() }

// Get performs a linearizable read of the key below the registry prefix.
func (c kubernetesClient) Get(ctx context.Context, key string) (workloads.Value, error) {
	return c.full.Get(ctx, registry+key)
}

// Put sets the value of the key. Unlike a plain put, it fails without effect if another client
// changes the key between the read and the write.
func (c kubernetesClient) Put(ctx context.Context, key, value string) error {
	_, err := c.write(ctx, registry+key, nil, putOp(registry+key, value))
	return err
}

// Delete deletes the key. Like Put, it may fail with a conflict.
func (c kubernetesClient) Delete(ctx context.Context, key string) error {
	_, err := c.write(ctx, registry+key, nil, deleteOp(registry+key))
	return err
}

// CompareAndSwap writes value if the key holds old. The client compares the value, and the server
// compares only the mod revision.
func (c kubernetesClient) CompareAndSwap(
	ctx context.Context, key string, old workloads.Value, value string,
) (workloads.Swap, error) {
	return c.write(ctx, registry+key, &old, putOp(registry+key, value))
}

// CompareAndDelete deletes the key if it holds old.
func (c kubernetesClient) CompareAndDelete(ctx context.Context, key, old string) (workloads.Swap, error) {
	return c.write(ctx, registry+key, new(workloads.Some(old)), deleteOp(registry+key))
}

// write runs an operation if old is nil or the key holds old. If the key changes after the read,
// the result is a conflict and not a failed comparison, since the key may hold old again.
//
// key must include the registry prefix. If the read fails, no write is sent, so the error wraps
// workloads.ErrNoEffect.
func (c kubernetesClient) write(
	ctx context.Context, key string, old *workloads.Value, do *pb.RequestOp,
) (workloads.Swap, error) {
	r, err := kv(c.full).Range(ctx, &pb.RangeRequest{Key: []byte(key)})
	if err != nil {
		return workloads.Swap{}, workloads.NoEffect(err)
	}
	seen, revision := valueOf(r)
	if old != nil && seen != *old {
		return workloads.Swap{Seen: &seen}, nil
	}
	if !seen.Found && do.GetRequestDeleteRange() != nil {
		// Kubernetes stops here too, and kine v0.17.6 would report a conflict for a deleted key.
		return workloads.Swap{Swapped: true}, nil
	}

	txn := &pb.TxnRequest{
		Compare: []*pb.Compare{modifiedAt(key, revision)},
		Success: []*pb.RequestOp{do},
	}
	if seen.Found {
		// kine recognizes an update or a delete by this read.
		txn.Failure = []*pb.RequestOp{getOp(key, false /* serializable */)}
	}
	err = commit(ctx, c.full, txn)
	return workloads.Swap{Swapped: err == nil}, err
}
