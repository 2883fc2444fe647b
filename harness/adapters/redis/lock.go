package redis

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/gomodule/redigo/redis"
)

// The lock follows the common Redis pattern: a key that is set if absent, expires by the server's
// wall clock, and holds its owner's random token. A separate counter generates fencing tokens.
const (
	lockScript = `if redis.call('EXISTS', KEYS[1]) == 1 then return 0 end
local fence = redis.call('INCR', KEYS[2])
redis.call('SET', KEYS[1], ARGV[1], 'PX', ARGV[2]) return fence`
	ifOwner      = "if redis.call('GET', KEYS[1]) ~= ARGV[1] then return 0 end "
	renewScript  = ifOwner + "return redis.call('PEXPIRE', KEYS[1], ARGV[2])"
	unlockScript = ifOwner + "return redis.call('DEL', KEYS[1])"
)

// Lock implements workloads.Locks.
func (c *client) Lock(ctx context.Context, name string, ttl time.Duration) (fence int64, err error) {
	c.token = fmt.Sprint(rand.Uint64())
	return c.runLockScript(ctx, lockScript, name, ttl)
}

// Renew implements workloads.Locks.
func (c *client) Renew(ctx context.Context, name string, ttl time.Duration) error {
	_, err := c.runLockScript(ctx, renewScript, name, ttl)
	return err
}

// Unlock implements workloads.Locks.
func (c *client) Unlock(ctx context.Context, name string) error {
	_, err := c.runLockScript(ctx, unlockScript, name, 0)
	return err
}

// runLockScript runs a lock script, which returns 0 if the client does not own the lock.
func (c *client) runLockScript(ctx context.Context, script, name string, ttl time.Duration) (int64, error) {
	counter := "{" + name + "}-fence" // the hash tag puts it in the slot of the lock
	n, err := c.evalInt(ctx, script, []string{name, counter}, c.token, ttl.Milliseconds())
	if err == nil && n == 0 {
		err = errors.New("lock is not held by this client")
	}
	return n, err
}

// evalInt runs a script that returns an integer.
func (c *client) evalInt(ctx context.Context, script string, keys []string, args ...any) (int64, error) {
	return redis.Int64(c.master.eval(ctx, script, keys, args...))
}
