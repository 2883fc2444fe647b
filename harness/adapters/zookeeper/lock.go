package zookeeper

import (
	"context"
	"errors"
	"time"
)

// A lock is an ephemeral znode in a dedicated session, which acts as the lease. Followers report
// session activity to the leader only with their next ping, so a request can succeed without
// extending the session. The session timeout is therefore sessionPerTTL times the lease, and a
// client that was idle for a whole lease gives up the lock.
const sessionPerTTL = 3

// Lock implements workloads.Locks. The fence is the zxid that created the znode.
func (c *client) Lock(ctx context.Context, name string, ttl time.Duration) (fence int64, err error) {
	c.lock.close()
	c.lock = session{addr: c.addr, timeout: sessionPerTTL * ttl}
	resp, err := c.lock.create(ctx, name, absent, ephemeral)
	if err != nil {
		_ = c.Unlock(ctx, name) // otherwise the session expires eventually
		return 0, err
	}
	resp.bytes() // the path
	fence = resp.int64()
	return fence, resp.err
}

var errSessionLost = errors.New("lock session was lost")

// Renew implements workloads.Locks with a write, which the leader rejects if the session has
// expired.
func (c *client) Renew(ctx context.Context, name string, ttl time.Duration) error {
	if c.lock.conn == nil || time.Since(c.lock.last) > ttl {
		c.lock.close()
		return errSessionLost
	}
	_, err := c.lock.set(ctx, name, absent, anyVersion)
	return err
}

// Unlock implements workloads.Locks. Closing the session deletes the znode.
func (c *client) Unlock(ctx context.Context, _ string) error {
	if c.lock.conn == nil {
		return errSessionLost
	}
	defer c.lock.close()
	_, err := c.lock.exchange(ctx, opCloseSession, nil)
	return err
}
