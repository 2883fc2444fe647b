package etcd

import (
	"context"
	"errors"
	"fmt"
	"time"

	"ordeal/harness/process"
)

// Locks use the server's v3lock service, which runs etcd's concurrency.Mutex on a client's lease.

type lease struct {
	ID  int64 `json:"ID,string,omitempty"`
	TTL int64 `json:"TTL,string,omitempty"`
}

// heldLock is the lock that a client holds: its lease, and the key that exists as long as the lock
// is held.
type heldLock struct {
	lease lease
	key   []byte
}

// lockWait is how long a client stays in the queue of a lock. It includes a write and two reads.
const lockWait = 5 * process.ShortWait

// Lock implements workloads.Locks. The fence is the revision at which the client was first in the
// queue.
func (c *client) Lock(ctx context.Context, name string, ttl time.Duration) (fence int64, err error) {
	var granted lease
	if err := c.call(ctx, "lease/grant", lease{TTL: int64((ttl + time.Second - 1) / time.Second)}, &granted); err != nil {
		return 0, err
	}
	c.held = heldLock{lease: lease{ID: granted.ID}}
	wait, cancel := context.WithTimeout(ctx, lockWait)
	defer cancel()
	var a struct {
		Header header `json:"header"`
		Key    []byte `json:"key"`
	}
	if err := c.call(wait, "lock/lock", map[string]any{"name": []byte(name), "lease": fmt.Sprint(granted.ID)}, &a); err != nil {
		_ = c.call(ctx, "lease/revoke", c.held.lease, nil) // otherwise the lease expires eventually
		return 0, fmt.Errorf("acquire lock: %w", err)
	}
	c.held.key = a.Key
	return a.Header.Revision, nil
}

// Renew implements workloads.Locks. A successful keep-alive proves nothing: it does not go through
// Raft, so a deposed leader may answer it, and since pull request 20589 it succeeds for a lease
// whose revocation is committed. A linearizable read must then find the lock's key, in the same
// term.
func (c *client) Renew(ctx context.Context, _ string, _ time.Duration) error {
	var renewed struct {
		Result struct {
			Header header `json:"header"`
			lease
		} `json:"result"`
	}
	if err := c.call(ctx, "lease/keepalive", c.held.lease, &renewed); err != nil {
		return err
	}
	if renewed.Result.TTL <= 0 {
		return errors.New("etcd did not renew the lease")
	}
	var now struct {
		Header header `json:"header"`
		rangeResponse
	}
	switch err := c.call(ctx, "kv/range", keyRequest{Key: c.held.key}, &now); {
	case err != nil:
		return err
	case len(now.Kvs) == 0:
		return errors.New("the lease was renewed, but the lock is gone")
	case now.Header.Term != renewed.Result.Header.Term:
		return errors.New("the lease was renewed in an earlier term")
	}
	return nil
}

// Unlock implements workloads.Locks. The lease is left to expire.
func (c *client) Unlock(ctx context.Context, _ string) error {
	return c.call(ctx, "lock/unlock", keyRequest{Key: c.held.key}, nil)
}
