package redis

import (
	"context"
	"errors"
	"fmt"

	"github.com/gomodule/redigo/redis"

	"ordeal/checker"
	"ordeal/workloads"
)

// Transact implements workloads.Transactions with WATCH, MULTI and EXEC. An error closes the
// connection, which discards the transaction. After a redirect, it starts again on the named server.
func (c *client) Transact(
	ctx context.Context, keys []string, change func([]workloads.Value) []checker.KV,
) (seen []workloads.Value, err error) {
	if change == nil {
		err = c.reads.follow(keys[0], func(l *link) (err error) {
			seen, err = getAll(ctx, l, keys)
			return err
		})
		return seen, err
	}
	err = c.master.follow(keys[0], func(l *link) (err error) {
		seen, err = transact(ctx, l, keys, change)
		return err
	})
	return seen, err
}

// transact performs a transaction that writes, on one connection.
func transact(
	ctx context.Context, l *link, keys []string, change func([]workloads.Value) []checker.KV,
) ([]workloads.Value, error) {
	// Nothing is written before EXEC, so all errors until then have no effect.
	watch := redis.Args{"WATCH"}.AddFlat(keys)
	if err := l.expect(ctx, "OK", watch...); err != nil {
		return nil, workloads.NoEffect(err)
	}
	seen, err := getAll(ctx, l, keys)
	if err != nil {
		return nil, workloads.NoEffect(err)
	}
	if err := l.expect(ctx, "OK", "MULTI"); err != nil {
		return nil, workloads.NoEffect(err)
	}
	l.asking = false // the ASKING before MULTI lasts until EXEC
	for _, w := range change(seen) {
		if err := l.expect(ctx, "QUEUED", "SET", w.Key, w.Value); err != nil {
			return nil, workloads.NoEffect(err)
		}
	}

	replies, err := redis.Values(l.do(ctx, "EXEC"))
	// EXEC returns nil, and executes nothing, if a watched key has changed.
	if errors.Is(err, redis.ErrNil) {
		return nil, workloads.NoEffect(errors.New("redis: transaction conflict"))
	}
	for _, reply := range replies {
		if reply != "OK" {
			return nil, fmt.Errorf("redis: unexpected result %v for a write in a transaction", reply)
		}
	}
	return seen, err
}

// getAll reads the keys atomically with one MGET.
func getAll(ctx context.Context, l *link, keys []string) (seen []workloads.Value, err error) {
	command := redis.Args{"MGET"}.AddFlat(keys)
	values, err := redis.Values(l.do(ctx, command...))
	for _, v := range values {
		seen = append(seen, decodeValue(v))
	}
	return seen, err
}
