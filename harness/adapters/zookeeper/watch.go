package zookeeper

import (
	"context"
	"time"

	"ordeal/harness/process"
	"ordeal/workloads"
)

// A watch of ZooKeeper fires once and has no data: the client reads again, and sees the latest change only. The revision
// of a change is the node's version. Versions that a client has missed count as compacted.

// Change implements workloads.Watches.
func (c *client) Change(ctx context.Context, key, value string) (int64, error) {
	for {
		version, err := c.set(ctx, key, holds+value, anyVersion)
		if err != noNode {
			return int64(version), err
		}
		if _, err := c.create(ctx, key, absent, persistent); err != nil && err != nodeExists {
			return 0, workloads.NoEffect(err)
		}
	}
}

// Compact implements workloads.Watches. ZooKeeper keeps no old versions.
func (*client) Compact(context.Context, int64) error { return nil }

// watched is a watch that is set and has not fired.
type watched struct {
	key   string
	after int64
}

// Watch implements workloads.Watches. While a watch is set it does not read the node, so a lost notification shows.
func (c *client) Watch(ctx context.Context, key string, after int64, _ int) ([]workloads.Record, error) {
	const watch = 1
	want := watched{key, after}
	if c.watched == want {
		time.Sleep(process.ShortWait / 10)
		// A notification comes before the answer to any later request.
		if _, err := c.call(ctx, stat, append(frame(nil).bytes("/"), 0)); err != nil || c.watched == want {
			return nil, err
		}
	}
	c.watched = want // a notification or the end of the session clears it
	if _, err := c.call(ctx, stat, append(frame(nil).bytes(path(key)), watch)); err != nil && err != noNode {
		c.watched = watched{}
		return nil, err
	}
	v, version, err := c.read(ctx, key)
	if err == nil && int64(version) <= after {
		return nil, nil
	}
	switch c.watched = (watched{}); {
	case err != nil:
		return nil, err
	case int64(version) > after+1:
		return nil, workloads.ErrCompacted
	}
	return []workloads.Record{{Offset: int64(version), Value: v.Value}}, nil
}
