package etcd

import (
	"context"
	"errors"
	"fmt"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"ordeal/servers"
)

// Locks use the server's v3lock service, which runs etcd's concurrency.Mutex on a client's lease.
// The stubs of that service are in etcd's server module, which is too large a dependency. These
// messages of the API module have the same field numbers and wire types.
type (
	lockRequest    = mvccpb.KeyValue         // Key is the name, and CreateRevision is the lease
	lockResponse   = pb.AuthenticateResponse // Token is the key
	unlockRequest  = pb.DeleteRangeRequest
	unlockResponse = pb.DeleteRangeResponse
)

// heldLock is the lock that a client holds: its lease, and the key that exists as long as the lock
// is held.
type heldLock struct {
	// lease is the ID of the lease. Each call of Lock is granted a new one.
	lease int64
	// key is nil until the lock has been acquired.
	key []byte
}

// lockWait is how long a client stays in the queue of a lock. It includes a write and two reads.
const lockWait = 5 * servers.ShortWait

// Lock implements workloads.Locks. The fence is the revision at which the client was first in the
// queue.
//
// Lock waits at most lockWait for its turn. If it fails, it tries to revoke the lease, which also
// removes the client from the queue.
func (c *client) Lock(ctx context.Context, name string, ttl time.Duration) (fence int64, err error) {
	// etcd takes whole seconds. Rounding up keeps the lease at least as long as the client assumes.
	seconds := int64((ttl + time.Second - 1) / time.Second)
	granted, err := leases(c).LeaseGrant(ctx, &pb.LeaseGrantRequest{TTL: seconds})
	if err != nil {
		return 0, err
	}
	c.held = heldLock{lease: granted.ID}

	wait, cancel := context.WithTimeout(ctx, lockWait)
	defer cancel()
	var r lockResponse
	request := &lockRequest{Key: []byte(name), CreateRevision: granted.ID}
	if err := c.connection().Invoke(wait, "/v3lockpb.Lock/Lock", request, &r); err != nil {
		// If the revocation fails too, the lease expires eventually.
		_, _ = leases(c).LeaseRevoke(ctx, &pb.LeaseRevokeRequest{ID: granted.ID})
		return 0, fmt.Errorf("acquire lock: %w", err)
	}
	c.held.key = []byte(r.Token)
	return r.GetHeader().GetRevision(), nil
}

// leases returns a stub of the Lease service. The stub must not be kept, because any failed
// call replaces the connection.
func leases(c *client) pb.LeaseClient { return pb.NewLeaseClient(c.connection()) }

// Renew implements workloads.Locks. A successful keep-alive proves nothing: it does not go through
// Raft, so a deposed leader may answer it, and since pull request 20589 it succeeds for a lease
// whose revocation is committed. A linearizable read must then find the lock's key, in the same
// term.
func (c *client) Renew(ctx context.Context, _ string, _ time.Duration) error {
	response, err := c.admin().invoke(ctx, methodNamed("LeaseKeepAlive"), &pb.LeaseKeepAliveRequest{ID: c.held.lease})
	if err != nil {
		return err
	}
	renewed := response.(*pb.LeaseKeepAliveResponse)
	if renewed.TTL <= 0 {
		return errors.New("etcd did not renew the lease")
	}

	now, err := kv(c).Range(ctx, &pb.RangeRequest{Key: c.held.key})
	switch {
	case err != nil:
		return err
	case len(now.Kvs) == 0:
		return errors.New("the lease was renewed, but the lock is gone")
	case now.GetHeader().GetRaftTerm() != renewed.GetHeader().GetRaftTerm():
		return errors.New("the lease was renewed in an earlier term")
	}
	return nil
}

// Unlock implements workloads.Locks. The lease is left to expire.
func (c *client) Unlock(ctx context.Context, _ string) error {
	return c.connection().Invoke(ctx, "/v3lockpb.Lock/Unlock", &unlockRequest{Key: c.held.key}, &unlockResponse{})
}
