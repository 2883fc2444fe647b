package zookeeper

import (
	"context"
	"errors"
	"time"
)

// A lock is an ephemeral node in a session of its own, which is the lease. Followers tell the leader of a session's
// requests only with their next ping, so a request may succeed without extending the session. The session therefore lasts
// sessionPerTTL times the lease, and a client that was silent for a lease gives it up.
const sessionPerTTL = 3

// Lock implements workloads.Locks. The fence is the transaction that created the node.
func (c *client) Lock(ctx context.Context, name string, ttl time.Duration) (fence int64, err error) {
	if c.lock != nil {
		c.lock.Close()
	}
	c.lock = &client{addr: c.addr, timeout: sessionPerTTL * ttl}
	p, err := c.lock.create(ctx, name, absent, ephemeral)
	if err != nil {
		_ = c.Unlock(ctx, name) // or the session expires
		return 0, err
	}
	p.bytes() // the path
	fence = p.int64()
	return fence, p.err
}

var errSessionLost = errors.New("the session of the lock is lost")

// Renew implements workloads.Locks with a write, which the leader refuses if the session has expired.
func (c *client) Renew(ctx context.Context, name string, ttl time.Duration) error {
	if !c.lock.conn.IsOpen() || time.Since(c.lock.conn.Last) > ttl {
		c.lock.Close()
		return errSessionLost
	}
	_, err := c.lock.set(ctx, name, absent, anyVersion)
	return err
}

// Unlock implements workloads.Locks. The end of the session deletes the node.
func (c *client) Unlock(ctx context.Context, _ string) error {
	if !c.lock.conn.IsOpen() {
		return errSessionLost
	}
	defer c.lock.Close()
	if err := c.lock.conn.Begin(ctx); err != nil {
		return err
	}
	_, err := c.lock.exchange(closeSession, nil)
	return err
}
