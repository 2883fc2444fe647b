package etcd

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/grpc"

	"ordeal/checker"
	"ordeal/internal/xslices"
	"ordeal/servers"
	"ordeal/servers/adapters/spec"
	"ordeal/workloads"
)

// clientOptions configures a client. The zero value selects the full API and linearizable reads.
type clientOptions struct {
	// Dialect restricts the client to the requests with which Kubernetes gets, creates, updates and
	// deletes a key. Servers such as kine accept no other transactions. It cannot be combined with
	// `auth` or serializable reads.
	//
	// Default: the full API
	// Example: kubernetes
	Dialect string `yaml:"dialect" jsonschema:"enum=kubernetes"`
	// Read selects how the client reads. A `linearizable` read sees every acknowledged write. A
	// `serializable` read returns the node's local state, which may be stale.
	//
	// Default: linearizable
	// Example: serializable
	Read string `yaml:"read" jsonschema:"enum=linearizable,enum=serializable"`
	// Auth makes the client create accounts, enable authentication and log in.
	//
	// Example: true
	Auth bool `yaml:"auth"`
}

// Protocol is the client of a server that offers etcd's gRPC API without TLS. It connects on its
// first call and after any failure, and repeats only a request that was refused for lack of a
// login. Only a client of the full API has administrative calls.
var Protocol = spec.NewProtocol("etcd", newClient,
	servers.Read{Name: "linearizable", About: "default; observes every previously acknowledged write"},
	servers.Read{
		Name:  serializable,
		About: "reads the node's local state; may be stale and is not monotonic across nodes",
	})

// serializable is the read mode in which a member responds without contacting the leader.
const serializable = "serializable"

// newClient returns the client for the dialect of o. It performs no I/O.
func newClient(addr string, o clientOptions) (servers.Client, error) {
	c := &client{addr: addr, serializable: o.Read == serializable, auth: o.Auth}
	switch {
	case o.Dialect == "":
		return c, nil
	case o.Dialect != "kubernetes":
		return nil, fmt.Errorf("etcd: unknown dialect %q (valid: kubernetes, or none for the full API)", o.Dialect)
	case c.serializable || c.auth:
		return nil, errors.New("etcd: the kubernetes dialect supports only linearizable reads, and no authentication")
	}
	return kubernetesClient{c}, nil
}

// client sends requests to one member. It is not safe for concurrent use.
type client struct {
	// addr is the member's client address, as host:port.
	addr string
	// conn is nil before the first call and after a failure.
	conn *grpc.ClientConn
	// serializable makes reads use the member's local state.
	serializable bool
	// auth makes calls carry a token; see withToken.
	auth bool
	// held is the lock that the client holds or last held.
	held heldLock
	// watch is the stream that all watches share, or nil if none is open.
	watch *watchStream
	// revision is the revision of the last response. It is 0 after a failed call.
	revision int64
	// alarmFailures counts the calls that have failed because of an alarm.
	alarmFailures int
	// lastRead is the last pair that a read returned, or nil.
	lastRead *mvccpb.KeyValue
}

// Close ends the watches and closes the connection. It does not release a lock, whose lease is left
// to expire.
func (c *client) Close() {
	c.CloseWatches()
	c.disconnect()
}

// putOp returns the transaction operation that sets key to value, without a lease.
func putOp(key, value string) *pb.RequestOp {
	put := &pb.PutRequest{Key: []byte(key), Value: []byte(value)}
	return &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: put}}
}

// deleteOp returns the transaction operation that deletes a single key.
func deleteOp(key string) *pb.RequestOp {
	del := &pb.DeleteRangeRequest{Key: []byte(key)}
	return &pb.RequestOp{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: del}}
}

// getOp returns the transaction operation that reads a single key at the current revision.
func getOp(key string, serializable bool) *pb.RequestOp {
	get := &pb.RangeRequest{Key: []byte(key), Serializable: serializable}
	return &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: get}}
}

// modifiedAt returns the condition that key was last modified at revision. An absent or deleted key
// has revision 0.
func modifiedAt(key string, revision int64) *pb.Compare {
	return &pb.Compare{
		Key:         []byte(key),
		Target:      pb.Compare_MOD,
		TargetUnion: &pb.Compare_ModRevision{ModRevision: revision},
	}
}

// valueOf returns the value and the mod revision in the response to a read of one key. Both are
// zero if the key is absent or r is nil.
func valueOf(r *pb.RangeResponse) (v workloads.Value, revision int64) {
	if len(r.GetKvs()) == 0 {
		return workloads.Value{}, 0
	}
	return workloads.Some(string(r.Kvs[0].Value)), r.Kvs[0].ModRevision
}

// Get reads the current value of the key in the client's read mode.
func (c *client) Get(ctx context.Context, key string) (workloads.Value, error) {
	return c.GetAt(ctx, key, 0)
}

// GetAt implements workloads.Revisions. Revision 0 is the current one. It remembers a pair that it
// finds, for use by valueCondition.
func (c *client) GetAt(ctx context.Context, key string, revision int64) (workloads.Value, error) {
	r, err := kv(c).Range(ctx, &pb.RangeRequest{Key: []byte(key), Serializable: c.serializable, Revision: revision})
	if err != nil {
		return workloads.Value{}, err
	}
	v, _ := valueOf(r)
	if v.Found {
		c.lastRead = r.Kvs[0]
	}
	return v, nil
}

// Put sets the value of the key. After an error, the outcome is unknown unless the error wraps
// workloads.ErrNoEffect.
func (c *client) Put(ctx context.Context, key, value string) error {
	_, err := kv(c).Put(ctx, &pb.PutRequest{Key: []byte(key), Value: []byte(value)})
	return err
}

// Delete deletes the key. An absent key is not an error.
func (c *client) Delete(ctx context.Context, key string) error {
	_, err := kv(c).DeleteRange(ctx, &pb.DeleteRangeRequest{Key: []byte(key)})
	return err
}

// CompareAndSwap writes value if the key holds old, in one transaction. Otherwise it returns the
// value that the key held.
func (c *client) CompareAndSwap(
	ctx context.Context, key string, old workloads.Value, value string,
) (workloads.Swap, error) {
	return swap(ctx, c, key, old, putOp(key, value))
}

// CompareAndDelete deletes the key if it holds old.
func (c *client) CompareAndDelete(ctx context.Context, key, old string) (workloads.Swap, error) {
	return swap(ctx, c, key, workloads.Some(old), deleteOp(key))
}

// valueCondition returns the condition that the key holds old. If the last read returned old, the
// condition is on the revision of that value instead, as in Kubernetes. The two are equivalent for
// registers, whose values are unique; the other workloads retry.
func valueCondition(c *client, key string, old workloads.Value) *pb.Compare {
	if !old.Found {
		// Only an absent key has the create revision 0.
		return &pb.Compare{
			Key:         []byte(key),
			Target:      pb.Compare_CREATE,
			TargetUnion: &pb.Compare_CreateRevision{},
		}
	}
	last := c.lastRead
	if last != nil && string(last.Key) == key && string(last.Value) == old.Value {
		return modifiedAt(key, last.ModRevision)
	}
	return &pb.Compare{
		Key:         []byte(key),
		Target:      pb.Compare_VALUE,
		TargetUnion: &pb.Compare_Value{Value: []byte(old.Value)},
	}
}

// swap runs an operation if the key holds old. Otherwise, the same transaction reads the key.
func swap(ctx context.Context, c *client, key string, old workloads.Value, do *pb.RequestOp) (workloads.Swap, error) {
	cond := valueCondition(c, key, old)
	// Each read serves at most one swap, which may make its revision obsolete.
	c.lastRead = nil
	r, err := kv(c).Txn(ctx, &pb.TxnRequest{
		Compare: []*pb.Compare{cond},
		Success: []*pb.RequestOp{do},
		Failure: []*pb.RequestOp{getOp(key, false /* serializable */)},
	})
	if err != nil {
		return workloads.Swap{}, err
	}
	if r.Succeeded {
		return workloads.Swap{Swapped: true}, nil
	}
	if len(r.Responses) != 1 {
		return workloads.Swap{}, fmt.Errorf("etcd: transaction with one read returned %d results", len(r.Responses))
	}
	seen, _ := valueOf(r.Responses[0].GetResponseRange())
	return workloads.Swap{Seen: &seen}, nil
}

// Transact reads all keys at one revision, and writes if none of them has changed since. A nil
// change makes the transaction read-only. A conflict or a failed read has no effect.
func (c *client) Transact(
	ctx context.Context, keys []string, change func([]workloads.Value) []checker.KV,
) ([]workloads.Value, error) {
	var read, write pb.TxnRequest
	for _, key := range keys {
		read.Success = append(read.Success, getOp(key, c.serializable))
	}
	r, err := kv(c).Txn(ctx, &read)
	if err != nil {
		return nil, workloads.NoEffect(err)
	}
	if len(r.Responses) != len(keys) {
		err := fmt.Errorf("etcd: transaction with %d reads returned %d results", len(keys), len(r.Responses))
		return nil, workloads.NoEffect(err)
	}

	var seen []workloads.Value
	for i, key := range keys {
		v, revision := valueOf(r.Responses[i].GetResponseRange())
		seen = append(seen, v)
		write.Compare = append(write.Compare, modifiedAt(key, revision))
	}
	if change == nil {
		return seen, nil
	}
	write.Success = putOps(change(seen))
	err = commit(ctx, c, &write)
	return seen, err
}

// commit runs a transaction that writes nothing if its conditions fail, and reports that case as a
// conflict.
func commit(ctx context.Context, c *client, txn *pb.TxnRequest) error {
	r, err := kv(c).Txn(ctx, txn)
	if err == nil && !r.Succeeded {
		return workloads.NoEffect(errors.New("etcd: transaction conflict"))
	}
	return err
}

// Revision implements workloads.Revisions. Serializable reads may return any past revision, so
// their client reports none.
func (c *client) Revision() int64 {
	if c.serializable {
		return 0
	}
	return c.revision
}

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
func putOps(pairs []checker.KV) []*pb.RequestOp {
	return xslices.Map(pairs, func(p checker.KV) *pb.RequestOp { return putOp(p.Key, p.Value) })
}
