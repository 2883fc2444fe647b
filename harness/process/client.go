package process

import (
	"cmp"
	"context"
	"sync/atomic"
	"time"

	"ordeal/harness"
	"ordeal/workloads"
	"ordeal/world"
)

// client is an adapter's Client as workloads use one: each call waits outside of the world, for a bounded time.
type client struct {
	proc    world.Proc
	adapter Adapter
	node    *Node
	timeout time.Duration
	// patience, if above 0, goes before timeout.
	patience time.Duration
	conn     Client
	// promises is when somebody last heard that something was written.
	promises *atomic.Int64
}

// recordAck says that a write was acknowledged just now, and passes its error on.
func (c *client) recordAck(done bool, err error) error {
	if done && err == nil {
		c.promises.Store(time.Now().UnixNano())
	}
	return err
}

// Patience implements workloads.Patient.
func (c *client) Patience(limit time.Duration) { c.patience = limit }

// Places implements workloads.Places: only the node is known.
func (c *client) Places() []workloads.LogPosition {
	if _, native := c.adapter.(Native); native {
		return nil // its client finds the leader itself
	}
	return []workloads.LogPosition{{Store: uint64(c.node.ID)}}
}

// errorPause is how long a client waits after an error, so that a node that is down does not fill the history with
// refusals.
const errorPause = 20 * time.Millisecond

// ask makes one call with a deadline of its own.
func (c *client) ask(f func(context.Context, Client) error) (err error) {
	harness.Outside(c.proc, func() {
		ctx, cancel := context.WithTimeout(context.Background(), cmp.Or(c.patience, c.timeout))
		defer cancel()
		if c.conn == nil {
			if c.conn, err = c.adapter.Dial(ctx, c.node); err != nil {
				c.conn, err = nil, workloads.NoEffect(err)
				return
			}
		}
		err = f(ctx, c.conn)
	})
	if err != nil {
		c.proc.Sleep(errorPause)
	}
	return err
}

// Get implements workloads.KV.
func (c *client) Get(key string) (v workloads.Value, err error) {
	err = c.ask(func(ctx context.Context, to Client) (err error) { v, err = to.Get(ctx, key); return err })
	return v, err
}

// Put implements workloads.KV.
func (c *client) Put(key, value string) error {
	return c.ask(func(ctx context.Context, to Client) error { return c.recordAck(true, to.Put(ctx, key, value)) })
}

// Delete implements workloads.KV.
func (c *client) Delete(key string) error {
	return c.ask(func(ctx context.Context, to Client) error { return c.recordAck(true, to.Delete(ctx, key)) })
}

// CompareAndSwap implements workloads.KV.
func (c *client) CompareAndSwap(key string, old workloads.Value, value string) (s workloads.Swap, err error) {
	err = c.ask(func(ctx context.Context, to Client) (err error) {
		s, err = to.CompareAndSwap(ctx, key, old, value)
		return c.recordAck(s.Swapped, err)
	})
	return s, err
}
