package live

import (
	"context"
	"errors"
	"slices"
	"sync"
	"syscall"

	"ordeal/world"
)

// Client is one of the recorded clients, with its faults. It reaches the nodes through connections of this
// process, to which client_conn.go applies these faults, or through processes of its own, whose links the network
// disturbs. It is safe for concurrent use.
type Client struct {
	// Index counts from 0.
	Index int
	// Attach is called before a process of the client starts, so that its links can get their faults.
	Attach func()

	// mu guards the fields below, and those of the client's connections.
	mu sync.Mutex
	// faults holds the active faults by their kind.
	faults map[world.ClientFaultKind]*clientFault
	// changed, unless it is nil, is closed at the next change that a connection or a request may wait for.
	changed chan struct{}
	// conns holds the connections that are open, or whose close is held back.
	conns []*clientConn
	// processes holds the processes that have been started for the client.
	processes []*Process
}

// clientFault is an active fault.
type clientFault struct {
	world.ClientFault
	// segments counts the reads or writes since its start, by the address of their node.
	segments map[string]uint64
	// affected is the result of Heal.
	affected uint64
}

// ErrKilled is the error of a request of a client that a fault has killed.
var ErrKilled = errors.New("the client is killed")

// clientKey is the key of a Client in a context.
type clientKey struct{}

// WithClient returns the context for a request of a client.
func WithClient(ctx context.Context, c *Client) context.Context {
	return context.WithValue(ctx, clientKey{}, c)
}

// ClientOf returns the client on whose behalf a request is made, or nil.
func ClientOf(ctx context.Context) *Client {
	c, _ := ctx.Value(clientKey{}).(*Client)
	return c
}

// Disturb injects a fault, unless one of its kind is active.
func (c *Client) Disturb(f world.ClientFault) {
	c.mu.Lock()
	if c.faults[f.Kind] != nil {
		c.mu.Unlock()
		return
	}
	active := &clientFault{ClientFault: f, segments: map[string]uint64{}}
	if f.Kind == world.ClientPause || f.Kind == world.ClientKill {
		active.affected = 1
	}
	if c.faults == nil {
		c.faults = map[world.ClientFaultKind]*clientFault{}
	}
	c.faults[f.Kind] = active
	conns, processes := slices.Clone(c.conns), slices.Clone(c.processes)
	c.wake()
	c.mu.Unlock()

	switch f.Kind {
	case world.ClientPause:
		for _, p := range processes {
			p.signal(syscall.SIGSTOP)
		}
	case world.ClientKill:
		for _, p := range processes {
			p.killed.Store(true)
			p.Stop()
		}
		for _, conn := range conns {
			conn.reset()
		}
	}
}

// Heal ends the fault of a kind, if there is one. It returns the number of its effects, apart from those on the
// links of processes.
func (c *Client) Heal(kind world.ClientFaultKind) (affected uint64) {
	c.mu.Lock()
	f := c.faults[kind]
	delete(c.faults, kind)
	conns, processes := slices.Clone(c.conns), slices.Clone(c.processes)
	c.wake()
	c.mu.Unlock()
	if f == nil {
		return 0
	}
	for _, conn := range conns {
		go conn.flush() // its node may not be reading
	}
	if kind == world.ClientPause {
		for _, p := range processes {
			p.signal(syscall.SIGCONT)
		}
	}
	return f.affected
}

// Has reports whether a fault of a kind is active.
func (c *Client) Has(kind world.ClientFaultKind) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.faults[kind] != nil
}

// AwaitResume returns once the client is not paused.
func (c *Client) AwaitResume() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for c.faults[world.ClientPause] != nil {
		c.await(nil /* done */)
	}
}

// await waits for the next change, or until done is closed. c.mu must be held, and is released meanwhile.
func (c *Client) await(done <-chan struct{}) {
	if c.changed == nil {
		c.changed = make(chan struct{})
	}
	changed := c.changed
	c.mu.Unlock()
	defer c.mu.Lock()
	select {
	case <-changed:
	case <-done:
	}
}

// wake ends the calls of await. c.mu must be held.
func (c *Client) wake() {
	if c.changed != nil {
		close(c.changed)
		c.changed = nil
	}
}

// adopt makes a process that has just started subject to the client's faults.
func (c *Client) adopt(p *Process) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.processes = append(slices.DeleteFunc(c.processes, (*Process).WasKilled), p)
}
