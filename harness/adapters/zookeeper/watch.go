package zookeeper

import (
	"context"
	"time"

	"ordeal/harness/process"
	"ordeal/workloads"
)

// A ZooKeeper watch fires once and carries no data, so the client rereads the znode and sees only
// the latest change. The revision of a change is the znode's version. Missed versions are reported
// as compacted.

// Change implements workloads.Watches. A write that finds no znode was rejected, so repeating it is
// safe. The loop ends because znodes are never deleted.
func (c *client) Change(ctx context.Context, key, value string) (int64, error) {
	for {
		version, err := c.set(ctx, key, presentPrefix+value, anyVersion)
		if err != noNode {
			return int64(version), err
		}
		_, err = c.create(ctx, key, absent, persistent)
		if err != nil && err != nodeExists {
			return 0, workloads.NoEffect(err)
		}
	}
}

// watchPollInterval is the pause before each check for the notification of a watch that is set.
const watchPollInterval = process.ShortWait / 10

// activeWatch is a watch that is set and has not fired.
type activeWatch struct {
	key string
	// after is the last version that the watcher has seen.
	after int64
}

// Watch implements workloads.Watches. It does not read the znode while a watch is set, so that a
// lost notification is detected.
func (c *client) Watch(ctx context.Context, key string, after int64, _ int) ([]workloads.Record, error) {
	want := activeWatch{key: key, after: after}
	if c.watch == want {
		time.Sleep(watchPollInterval)
		// A notification precedes the response to any later request.
		if _, err := c.call(ctx, opExists, readRequest("/", false /* watch */)); err != nil {
			return nil, err
		}
		if c.watch == want {
			return nil, nil // the watch has not fired
		}
	}

	// The watch is set before the read, so that no change can fall between the two.
	c.watch = want // a notification or the end of the session clears it
	_, err := c.call(ctx, opExists, readRequest(znodePath(key), true /* watch */))
	if err != nil && err != noNode {
		c.watch = activeWatch{}
		return nil, err
	}
	v, version, err := c.read(ctx, key)
	if err != nil {
		c.watch = activeWatch{}
		return nil, err
	}
	if int64(version) <= after {
		return nil, nil
	}
	c.watch = activeWatch{}
	if int64(version) > after+1 {
		return nil, workloads.ErrCompacted
	}
	return []workloads.Record{{Offset: int64(version), Value: v.Value}}, nil
}
