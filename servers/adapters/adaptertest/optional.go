package adaptertest

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/servers"
	"ordeal/workloads"
)

// checkOptionalInterfaces tests the optional workload interfaces, using clients of two different
// nodes. After an error it retries, with a new name if any name is valid.
func checkOptionalInterfaces(t *testing.T, c, other servers.Client) {
	if r, ok := c.(workloads.Ranges); ok {
		retryWithNewName(t, "ranges-%d", func(ctx context.Context, name string) error {
			return checkScans(ctx, t, c, r, name)
		})
	}
	if q, ok := c.(countedQueues); ok && workloads.Supports(c, "Backlog") {
		retry(t, func(ctx context.Context) error { return checkRedelivery(ctx, t, q, workloads.QueueNames()[0]) })
	}
	if s, ok := c.(workloads.Streams); ok && workloads.Supports(c, "Append") {
		retryWithNewName(t, "stream-%d", func(ctx context.Context, name string) error {
			return checkDelivery(ctx, t, s.Append, other.(workloads.Streams).Read, name)
		})
	}
	if w, ok := c.(workloads.Watches); ok && workloads.Supports(c, "Watch") {
		retryWithNewName(t, "watch-%d", func(ctx context.Context, name string) error {
			return checkDelivery(ctx, t, w.Change, other.(workloads.Watches).Watch, name)
		})
	}
	if l, ok := c.(workloads.Locks); ok && workloads.Supports(c, "Lock") {
		retryWithNewName(t, "lock-%d", func(ctx context.Context, name string) error {
			return checkMutualExclusion(ctx, t, l, other.(workloads.Locks), name)
		})
	}
}

// checkScans writes four keys under the prefix name and deletes the second with DeleteRange. It
// then checks that a forward scan excludes its end key and that a reverse scan stops at its limit.
//
// Like the other checks in this file, it returns the error of a failed call, so that the caller can
// retry, and fails the test if a call succeeds with the wrong result.
func checkScans(ctx context.Context, t *testing.T, c servers.Client, r workloads.Ranges, name string) error {
	var pairs []checker.KV
	for _, suffix := range []string{"/a", "/b", "/c", "/d"} {
		pairs = append(pairs, checker.KV{Key: name + suffix, Value: suffix})
		if err := c.Put(ctx, name+suffix, suffix); err != nil {
			return err
		}
	}
	if _, err := r.DeleteRange(ctx, name+"/b", name+"/c"); err != nil {
		return err
	}

	forward, err := r.Scan(ctx, name+"/", name+"/d", len(pairs), false /* reverse */)
	if err != nil {
		return err
	}
	backward, err := r.Scan(ctx, name+"/", name+"/~", 2, true /* reverse */)
	if err != nil {
		return err
	}
	require.Equal(t, []checker.KV{pairs[0], pairs[2]}, forward)
	require.Equal(t, []checker.KV{pairs[3], pairs[2]}, backward)
	return nil
}

// countedQueues is a client whose queues can be tested without closing it.
type countedQueues interface {
	workloads.Queues
	workloads.Backlogs
}

// checkRedelivery checks that a message is delivered again if it is not acknowledged.
func checkRedelivery(ctx context.Context, t *testing.T, q countedQueues, name string) error {
	if err := q.Enqueue(ctx, name, "job"); err != nil {
		return err
	}
	// Receive the message twice without acknowledging it.
	for taken := 0; ; {
		m, err := q.Take(ctx, name, workloads.RedeliverAfter)
		time.Sleep(pollInterval)
		if err != nil {
			return err
		}
		if m.Found {
			require.Equal(t, "job", m.Value)
			taken++
		}
		if taken == 2 {
			return drain(ctx, q, name, m)
		}
	}
}

// drain acknowledges m, and any message that a failed attempt has left, until the backlog is empty.
// That shows that an acknowledgment removes a message.
func drain(ctx context.Context, q countedQueues, name string, m workloads.Message) (err error) {
	for {
		if m.Found {
			if err := q.Acknowledge(ctx, name, m); err != nil {
				return err
			}
		}
		if m, err = q.Take(ctx, name, workloads.RedeliverAfter); err != nil {
			return err
		}
		if left, err := q.Backlog(ctx, name); err != nil || left <= 0 {
			return err
		}
		time.Sleep(pollInterval)
	}
}

// checkDelivery sends records one at a time and checks that the reader receives each of them.
// Each poll has room for two records, so that a duplicate is noticed.
func checkDelivery(
	ctx context.Context,
	t *testing.T,
	send func(ctx context.Context, name, value string) (offset int64, err error),
	poll func(ctx context.Context, name string, after int64, limit int) ([]workloads.Record, error),
	name string,
) error {
	after := int64(0)
	for _, value := range servers.TrickyValues() {
		offset, err := send(ctx, name, value)
		if err != nil {
			return err
		}
		var got []workloads.Record
		for len(got) == 0 && ctx.Err() == nil {
			if got, err = poll(ctx, name, after, 2); err != nil {
				return err
			}
		}
		require.Equal(t, []workloads.Record{{Offset: offset, Value: value}}, got)
		require.Greater(t, offset, after)
		after = offset
	}
	return nil
}

// checkMutualExclusion checks that a lock is exclusive and can pass from one client to another.
func checkMutualExclusion(ctx context.Context, t *testing.T, first, second workloads.Locks, name string) error {
	const ttl = 3 * time.Second
	began := time.Now()
	fence, err := first.Lock(ctx, name, ttl)
	if err != nil {
		return err
	}
	// If the machine stalled for a whole lease, the second client may rightly get the lock.
	_, err = second.Lock(ctx, name, ttl)
	if time.Since(began) < ttl {
		require.Error(t, err, "the lock is held")
	}

	renewErr := first.Renew(ctx, name, ttl)
	unlockErr := first.Unlock(ctx, name)
	if err := errors.Join(renewErr, unlockErr); err != nil {
		return err
	}
	require.Error(t, first.Renew(ctx, name, ttl), "the lock was released")

	next, err := second.Lock(ctx, name, ttl)
	if err != nil {
		return err
	}
	// A fence of 0 means that the system has no fencing tokens.
	if fence != 0 {
		require.Greater(t, next, fence)
	}
	return nil
}
