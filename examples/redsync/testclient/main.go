// This program is a client for `ordeal test` that holds a lock of redsync as an application would. It
// extends the lock regularly, and relies on it until the time that redsync has promised.
package main

import (
	"context"
	"time"

	"github.com/go-redsync/redsync/v4"
	"github.com/go-redsync/redsync/v4/redis"
	"github.com/go-redsync/redsync/v4/redis/goredis/v9"
	goredislib "github.com/redis/go-redis/v9"
)

// conn holds the connections to all servers.
type conn = *redsync.Redsync

// extensionsPerLease lets several extensions fail before the lock is lost.
const extensionsPerLease = 4

func main() {
	serve(client{connectCluster: connect, lead: lead})
}

// connect returns a client of the servers, each of which grants the lock independently.
func connect(_ context.Context, addrs []string) (conn, error) {
	var pools []redis.Pool
	for _, addr := range addrs {
		// redsync bounds each attempt with a context, which go-redis ignores by default.
		server := goredislib.NewClient(&goredislib.Options{Addr: addr, ContextTimeoutEnabled: true})
		pools = append(pools, goredis.NewPool(server))
	}
	return redsync.New(pools...), nil
}

// lead acquires the lock, and holds it until ctx is done or the lock has expired.
func lead(ctx context.Context, c conn, name string, ttl time.Duration, started, ended func()) error {
	mutex := c.NewMutex(name, redsync.WithExpiry(ttl))
	if err := mutex.LockContext(ctx); err != nil {
		return err
	}
	started()
	expiry := time.AfterFunc(time.Until(mutex.Until()), ended)
	defer expiry.Stop()
	for time.Now().Before(mutex.Until()) {
		select {
		case <-ctx.Done():
			ended()
			_, err := mutex.Unlock()
			return err
		case <-time.After(ttl / extensionsPerLease):
		}
		if extended, _ := mutex.ExtendContext(ctx); extended && expiry.Stop() {
			expiry.Reset(time.Until(mutex.Until()))
		}
	}
	return nil
}
