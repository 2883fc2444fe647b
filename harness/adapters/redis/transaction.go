package redis

import (
	"context"
	"errors"
	"fmt"

	"ordeal/checker"
	"ordeal/workloads"
)

// Transact implements workloads.Transactions with WATCH, MULTI and EXEC. An error closes the
// connection, which discards the transaction.
func (c *client) Transact(ctx context.Context, keys []string, change func([]workloads.Value) []checker.KV) ([]workloads.Value, error) {
	if change == nil {
		return getAll(ctx, c.reads, keys)
	}
	if err := c.master.expect(ctx, "OK", append([]string{"WATCH"}, keys...)...); err != nil {
		return nil, workloads.NoEffect(err)
	}
	seen, err := getAll(ctx, &c.master, keys)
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
	resp, err := c.master.do(ctx, "EXEC")
	if err == nil && resp == nil {
		return nil, workloads.NoEffect(errors.New("redis: transaction conflict"))
	}
	results, err := replyAs[[]any](resp, err)
	for _, result := range results {
		if result != "OK" {
			return nil, fmt.Errorf("redis: unexpected result %v for a write in a transaction", result)
		}
	}
	return seen, err
}

func getAll(ctx context.Context, l *link, keys []string) (seen []workloads.Value, err error) {
	values, err := replyAs[[]any](l.do(ctx, append([]string{"MGET"}, keys...)...))
	for _, v := range values {
		seen = append(seen, decodeValue(v))
	}
	return seen, err
}
