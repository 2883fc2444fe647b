package zookeeper

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"time"

	"ordeal/harness/adapters/internal/tcp"
	"ordeal/harness/process"
	"ordeal/workloads"
)

// client talks to one server, in a session that holds nothing: any other is as good when the connection fails.
type client struct {
	addr string
	sync bool
	conn tcp.Conn
	xid  int32
	// timeout is the session's timeout that is asked for.
	timeout time.Duration
	watched watched
	// lock is the session of the lock that the client holds or last held.
	lock *client
}

func (adapter) Dial(_ context.Context, n *process.Node) (process.Client, error) {
	return &client{addr: n.Addr(clientPort), sync: n.Settings.Read == syncFirst, timeout: sessionTimeout}, nil
}

func (c *client) Close() {
	if c.lock != nil {
		c.lock.Close()
	}
	c.conn.Close()
}

// A node of ZooKeeper's tree is made once and never deleted: its data begins with one of these. A node that was deleted
// and made again would count its versions from 0 again, and a compare of versions would mistake it for the old one.
const (
	holds  = "+"
	absent = "-"
)

// value takes apart what a node holds.
func value(data string) (workloads.Value, error) {
	switch {
	case data == absent:
		return workloads.Value{}, nil
	case len(data) > 0 && data[:1] == holds:
		return workloads.Some(data[1:]), nil
	}
	return workloads.Value{}, fmt.Errorf("a node holds %q, which nobody wrote", data)
}

// path is the node of a key. Keys may have slashes, which would need folders.
func path(key string) string { return "/k" + url.PathEscape(key) }

func (c *client) Get(ctx context.Context, key string) (workloads.Value, error) {
	v, _, err := c.read(ctx, key)
	return v, err
}

// never is the version of a node that is not there.
const never = -1

func (c *client) read(ctx context.Context, key string) (v workloads.Value, version int32, err error) {
	if c.sync {
		if _, err := c.call(ctx, syncs, frame(nil).bytes(path(key))); err != nil {
			return v, 0, err
		}
	}
	const watch = 0
	p, err := c.call(ctx, getData, append(frame(nil).bytes(path(key)), watch))
	if err == noNode {
		return v, never, nil
	}
	if err != nil {
		return v, 0, err
	}
	if v, err = value(p.bytes()); err != nil {
		return v, 0, err
	}
	version = p.version()
	return v, version, p.err
}

// version reads a node's state, which begins with the transactions that made and changed it, and their times.
func (p *parts) version() int32 {
	p.take(4 * 8)
	return p.int32()
}

func (c *client) Put(ctx context.Context, key, value string) error {
	for {
		if _, err := c.set(ctx, key, holds+value, anyVersion); err != noNode {
			return err
		}
		if _, err := c.create(ctx, key, holds+value, persistent); err != nodeExists {
			return err
		}
		// Somebody was faster. Both requests were refused, so the write may be tried again, and nobody deletes nodes.
	}
}

func (c *client) Delete(ctx context.Context, key string) error {
	_, err := c.set(ctx, key, absent, anyVersion)
	if err == noNode {
		return nil
	}
	return err
}

// CompareAndSwap reads, and then writes if the version is still the same.
func (c *client) CompareAndSwap(ctx context.Context, key string, old workloads.Value, value string) (workloads.Swap, error) {
	return c.swap(ctx, key, old, holds+value)
}

// CompareAndDelete deletes the key if it holds old.
func (c *client) CompareAndDelete(ctx context.Context, key, old string) (workloads.Swap, error) {
	return c.swap(ctx, key, workloads.Some(old), absent)
}

// errOther is what there is to say if the key did not hold what was expected. "Not swapped" would be a claim about this
// moment, and what was read may be old, since each server answers reads.
var errOther = workloads.NoEffect(errors.New("zookeeper: the key holds another value, or did so a while ago"))

func (c *client) swap(ctx context.Context, key string, old workloads.Value, data string) (workloads.Swap, error) {
	now, version, err := c.read(ctx, key)
	if err != nil {
		return workloads.Swap{}, workloads.NoEffect(err)
	}
	if now != old {
		return workloads.Swap{}, errOther
	}
	if version == never {
		_, err = c.create(ctx, key, data, persistent)
	} else {
		_, err = c.set(ctx, key, data, version)
	}
	if err == nodeExists || err == badVersion {
		err = errOther
	}
	return workloads.Swap{Swapped: err == nil}, err
}

const anyVersion = -1

// set returns the node's new version.
func (c *client) set(ctx context.Context, key, data string, version int32) (int32, error) {
	p, err := c.call(ctx, setData, frame(nil).bytes(path(key)).bytes(data).int32(version))
	if err != nil {
		return 0, err
	}
	version = p.version()
	return version, p.err
}

// The kinds of nodes.
const persistent, ephemeral = 0, 1

// create returns the node's path and state.
func (c *client) create(ctx context.Context, key, data string, kind int32) (*parts, error) {
	const all = 31
	everybody := frame(nil).int32(1).int32(all).bytes("world").bytes("anyone")
	return c.call(ctx, create, append(frame(nil).bytes(path(key)).bytes(data), everybody...).int32(kind))
}
