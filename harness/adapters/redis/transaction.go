package redis

import (
	"context"
	"errors"
	"fmt"

	"github.com/redis/go-redis/v9"

	"ordeal/checker"
	"ordeal/workloads"
)

// Transact implements workloads.Transactions with WATCH, MULTI and EXEC. An error closes the
// connection, which discards the transaction.
func (c *client) Transact(
	ctx context.Context, keys []string, change func([]workloads.Value) []checker.KV,
) ([]workloads.Value, error) {
	if change == nil {
		return getAll(ctx, c.reads, keys)
	}

	// Nothing is written before EXEC, so all errors until then have no effect.
	watch := []any{"WATCH"}
	for _, key := range keys {
		watch = append(watch, key)
	}
	if err := c.master.expect(ctx, "OK", watch...); err != nil {
		return nil, workloads.NoEffect(err)
	}
	seen, err := getAll(ctx, c.master, keys)
	if err == nil {
		err = c.master.expect(ctx, "OK", "MULTI")
	}
	if err != nil {
		return nil, workloads.NoEffect(err)
	}
	for _, w := range change(seen) {
		if err := c.master.expect(ctx, "QUEUED", "SET", w.Key, w.Value); err != nil {
			return nil, workloads.NoEffect(err)
		}
	}

	exec := redis.NewSliceCmd(ctx, "EXEC")
	err = c.master.open(ctx).Process(ctx, exec)
	// EXEC returns nil, and executes nothing, if a watched key has changed.
	if errors.Is(err, redis.Nil) {
		return nil, workloads.NoEffect(errors.New("redis: transaction conflict"))
	}
	replies, err := result(c.master, exec)
	for _, reply := range replies {
		if reply != "OK" {
			return nil, fmt.Errorf("redis: unexpected result %v for a write in a transaction", reply)
		}
	}
	return seen, err
}

// getAll reads the keys atomically with one MGET.
func getAll(ctx context.Context, l *link, keys []string) (seen []workloads.Value, err error) {
	cmd := l.open(ctx).MGet(ctx, keys...)
	values, err := result(l, cmd)
	for _, v := range values {
		seen = append(seen, decodeValue(v))
	}
	return seen, err
}
