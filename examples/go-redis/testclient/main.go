// This program lets Ordeal test the cluster client of go-redis. It uses the library as an application
// would: one instance, which routes requests and follows redirects by itself.
package main

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/redis/go-redis/v9"
)

type conn = *redis.ClusterClient

func main() {
	serve(client{
		connectCluster: func(_ context.Context, addrs []string) (conn, error) {
			// MaxRedirects must keep its default, or the library would not follow redirects. It then
			// also repeats a write after a broken connection.
			options := &redis.ClusterOptions{Addrs: addrs, MaxRetries: -1, ContextTimeoutEnabled: true}
			return redis.NewClusterClient(options), nil
		},
		get: get,
		put: func(ctx context.Context, c conn, key, value string) error {
			return c.Set(ctx, key, value, 0 /* expiration */).Err()
		},
		delete:    func(ctx context.Context, c conn, key string) error { return c.Del(ctx, key).Err() },
		increment: increment,
		scan:      scan,

		pipeline:   pipeline,
		concurrent: concurrent,

		change: change,
		watch:  watch,

		enqueue: enqueue,
		take:    take,
		ack:     ack,
		backlog: backlog,

		call: call,
	})
}

func get(ctx context.Context, c conn, key string) (value string, found bool, err error) {
	value, err = c.Get(ctx, key).Result()
	if errors.Is(err, redis.Nil) {
		return "", false, nil
	}
	return value, err == nil, err
}

// increment updates a counter in an optimistic transaction.
func increment(ctx context.Context, c conn, key string) error {
	// unknown is the error of an attempt that may have committed. The library may make another attempt.
	var unknown error
	err := c.Watch(ctx, func(tx *redis.Tx) error {
		if unknown != nil {
			return unknown
		}
		count, err := tx.Get(ctx, key).Int()
		if err != nil && !errors.Is(err, redis.Nil) {
			return errors.Join(errRejected, err) // nothing has been written yet
		}
		_, err = tx.TxPipelined(ctx, func(p redis.Pipeliner) error {
			return p.Set(ctx, key, count+1, 0 /* expiration */).Err()
		})
		if _, isReply := errors.AsType[redis.Error](err); !isReply {
			unknown = err
		}
		return err
	}, key)
	if unknown != nil {
		return unknown
	}
	if errors.Is(err, redis.TxFailedErr) {
		return errors.Join(errRejected, err)
	}
	return err
}

// scan lists the keys with the prefix that start and end share, and reads those in the range.
func scan(ctx context.Context, c conn, start, end string, limit int, reverse bool) (pairs []pair, err error) {
	prefix := start
	for !strings.HasPrefix(end, prefix) {
		prefix = prefix[:len(prefix)-1]
	}
	// The library documents that a scan may miss keys that move meanwhile.
	if err := requireClosedSlots(ctx, c); err != nil {
		return nil, err
	}
	var keys []string
	it := c.Scan(ctx, 0 /* cursor */, prefix+"*", 1000 /* count */).Iterator()
	for it.Next(ctx) {
		if key := it.Val(); key >= start && (end == "" || key < end) {
			keys = append(keys, key)
		}
	}
	if err := errors.Join(it.Err(), requireClosedSlots(ctx, c)); err != nil {
		return nil, err
	}

	slices.Sort(keys)
	if reverse {
		slices.Reverse(keys)
	}
	for _, key := range slices.Compact(keys) {
		value, found, err := get(ctx, c, key)
		if err != nil {
			return nil, err
		}
		if found && len(pairs) < limit {
			pairs = append(pairs, pair{Key: key, Value: value})
		}
	}
	return pairs, nil
}

// send sends or queues a command.
func send(ctx context.Context, to redis.Cmdable, cmd command) redis.Cmder {
	if cmd.Suffix != "" {
		return to.Append(ctx, cmd.Keys[0], cmd.Suffix)
	}
	return to.MGet(ctx, cmd.Keys...)
}

// resultOf returns the result of a command that has completed.
func resultOf(cmd redis.Cmder) result {
	r := result{err: cmd.Err()}
	if read, ok := cmd.(*redis.SliceCmd); ok && r.err == nil {
		r.values = make([]*string, len(read.Val()))
		for i, value := range read.Val() {
			if text, found := value.(string); found {
				r.values[i] = &text
			}
		}
	}
	return r
}

func pipeline(ctx context.Context, c conn, commands []command) (results []result) {
	p := c.Pipeline()
	for _, cmd := range commands {
		send(ctx, p, cmd)
	}
	completed, _ := p.Exec(ctx) // each command has its own error
	for _, cmd := range completed {
		results = append(results, resultOf(cmd))
	}
	return results
}

// concurrent lets the library combine the calls of several goroutines into pipelines.
func concurrent(ctx context.Context, c conn, cmd command) result {
	shared, err := c.AutoPipeline()
	if err != nil {
		return result{err: errors.Join(errRejected, err)}
	}
	return resultOf(send(ctx, shared, cmd))
}
