package process

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"ordeal/workloads"
)

// ClientPool lends clients of the type C to the concurrent operations of a Generator. It holds at
// most as many clients of a node as were in use at once. It is safe for concurrent use.
type ClientPool[C Client] struct {
	// Dial returns a new client of a node. It must be set before the first use.
	Dial func(context.Context, *Node) (Client, error)

	// mu guards idle.
	mu sync.Mutex
	// idle holds the clients that are not in use, the most recently used last.
	idle []idleClient[C]
}

// idleClient is a client in a ClientPool.
type idleClient[C Client] struct {
	// node is the ID of the client's node.
	node   int
	client C
}

// With calls f with a client of n that nothing else uses meanwhile, and returns the error of f. If
// there can be no such client, the error wraps workloads.ErrNoEffect.
func (p *ClientPool[C]) With(ctx context.Context, n *Node, f func(C) error) error {
	c, ok := p.take(n)
	if !ok {
		var err error
		if c, err = p.dial(ctx, n); err != nil {
			return workloads.NoEffect(err)
		}
	}
	defer func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.idle = append(p.idle, idleClient[C]{node: n.ID, client: c})
	}()
	return f(c)
}

// take removes the most recently used client of n from the idle ones, if there is one.
func (p *ClientPool[C]) take(n *Node) (c C, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for i, idle := range slices.Backward(p.idle) {
		if idle.node == n.ID {
			p.idle = slices.Delete(p.idle, i, i+1)
			return idle.client, true
		}
	}
	return c, false
}

// dial returns a new client of n.
func (p *ClientPool[C]) dial(ctx context.Context, n *Node) (c C, err error) {
	dialed, err := p.Dial(ctx, n)
	if err != nil {
		return c, err
	}
	c, ok := dialed.(C)
	if !ok {
		dialed.Close()
		return c, fmt.Errorf("generated operations need a client of type %T, not %T", c, dialed)
	}
	return c, nil
}

// Close closes the idle clients. The pool remains usable.
func (p *ClientPool[C]) Close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, idle := range p.idle {
		idle.client.Close()
	}
	p.idle = nil
}
