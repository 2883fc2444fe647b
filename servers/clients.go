package servers

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"time"

	"ordeal/nemesis/target"
	"ordeal/servers/internal/live"
	"ordeal/workloads"
)

// ShortWait is how long a call should wait for a message, a record or a lock before it returns
// without one.
const ShortWait = 100 * time.Millisecond

// WithClient calls f with a new client of the store n. The client must implement C.
func WithClient[C any](ctx context.Context, a Adapter, n *Node, f func(C) error) error {
	if n.Role != target.RoleStore {
		return fmt.Errorf("%s is a service and has no client", n.Name)
	}
	c, err := a.Dial(ctx, n)
	if err != nil {
		return err
	}
	defer c.Close()
	return f(c.(C))
}

// PollClient is like WithClient, but keeps the client for the next call unless f fails. It is meant
// for frequent queries, for which a new connection would cost far more than the query. The first
// call after a restart of the node may fail.
func PollClient[C any](ctx context.Context, a Adapter, n *Node, f func(C) error) (err error) {
	if n.shared().Run.Resources == nil || n.Role != target.RoleStore {
		return WithClient(ctx, a, n, f)
	}
	c := n.state.TakePoller()
	if c == nil {
		if c, err = a.Dial(ctx, n); err != nil {
			return err
		}
	}
	if err := f(c.(C)); err != nil {
		c.Close()
		return err
	}
	n.state.KeepPoller(c)
	return nil
}

// ErrRejected may be wrapped by the error of a request that a running node has rejected, as a follower
// may. A system can then become ready although only some of its stores serve.
var ErrRejected = errors.New("rejected")

// readyKey is read to check that a node responds. No workload writes it.
const readyKey = "ordeal-ready"

// ProbeClient performs the default readiness check. It calls a new client's method Ready, if there
// is one, and otherwise ProbeRead. A helper is always ready.
func ProbeClient(ctx context.Context, a Adapter, n *Node) error {
	if n.Role != target.RoleStore {
		return nil
	}
	return WithClient(ctx, a, n, func(c Client) error {
		if r, ok := c.(Ready); ok {
			return r.Ready(ctx, n)
		}
		return ProbeRead(ctx, c)
	})
}

// ProbeRead checks that a client can read the key "ordeal-ready". A client without keys uses the
// queue, stream, watch, lock or election of that name instead.
func ProbeRead(ctx context.Context, c Client) error {
	if workloads.Supports(c, "Get") {
		_, err := c.Get(ctx, readyKey)
		return probeError("a read of an absent key", err)
	}
	if q, ok := c.(workloads.Queues); ok && workloads.Supports(c, "Take") {
		_, err := q.Take(ctx, readyKey, workloads.RedeliverAfter)
		return probeError("a take from a new queue", err)
	}
	if s, ok := c.(workloads.Streams); ok && workloads.Supports(c, "Read") {
		_, err := s.Read(ctx, readyKey, 0 /* after */, 1 /* limit */)
		return probeError("a read of a new stream", err)
	}
	if w, ok := c.(workloads.Watches); ok && workloads.Supports(c, "Watch") {
		_, err := w.Watch(ctx, readyKey, 0 /* after */, 1 /* limit */)
		return probeError("a watch of an absent key", err)
	}
	if l, ok := c.(workloads.Locks); ok && workloads.Supports(c, "Lock") {
		name := fmt.Sprint(readyKey, "-", rand.Uint32()) // probes run concurrently
		if _, err := l.Lock(ctx, name, probeLease); err != nil {
			return probeError("a new lock", err)
		}
		return probeError("a new lock", l.Unlock(ctx, name))
	}
	if e, ok := c.(workloads.Elections); ok && workloads.Supports(c, "Campaign") {
		// A campaign may take longer than any probe, so this only shows that the node is reachable.
		return probeError("the end of a campaign", e.Resign(ctx, readyKey))
	}
	return errors.New("the client has no operation that shows whether a node is ready")
}

// probeLease is the lease of the lock that ProbeRead takes.
const probeLease = 2 * time.Second

// probeError adds the description of a probe to its error, unless that is nil.
func probeError(probe string, err error) error {
	if err != nil {
		return fmt.Errorf("%s returns the error: %w", probe, err)
	}
	return nil
}

// TrickyValues returns values that break a protocol with incorrect framing.
func TrickyValues() []string {
	return []string{
		"", " ", "0", "null", // resemble a missing value
		"\x00", "\r\n$-1\r\n", "\"quoted\"", // contain delimiters of common protocols
		"a+b",                      // changes in the query of a URL unless it is escaped, as do the large values
		"\xff\xfe\x80", "später ☃", // invalid and valid UTF-8
		strings.Repeat("v", 5000), // exceeds a buffer of 4 KiB
	}
}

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

// ClientProcess is a process that runs on behalf of a client. The faults of that client affect it,
// and so do those of all clients.
type ClientProcess struct {
	// Stdin is connected to the process's standard input.
	Stdin io.WriteCloser
	// Stdout is connected to its standard output, and ends when the process exits.
	Stdout io.Reader

	process *live.Process
	// owner is nil unless the process belongs to a recorded client.
	owner *live.Client
}

// StartClient starts a process for a client of n, and stops it at the end of the run. In simulated
// time, cmd must name an executable that was built by package toolchain. ctx is the context of the
// call that needs the process; it identifies the client, and does not bound the life of the process.
func (n *Node) StartClient(ctx context.Context, cmd *exec.Cmd) (*ClientProcess, error) {
	run := n.shared().Run
	p, err := run.Clients.Start(cmd, run.Net, len(n.All), live.ClientOf(ctx))
	if err != nil {
		return nil, err
	}
	return &ClientProcess{Stdin: p.Stdin, Stdout: p.Stdout, process: p, owner: live.ClientOf(ctx)}, nil
}

// Stop kills the process unless it has exited, and returns its exit status and the end of its
// standard error. It may be called repeatedly and concurrently.
func (p *ClientProcess) Stop() (status, stderr string) { return p.process.Stop() }

// WasKilled reports whether a fault has killed the process. Its exit is then expected, and the
// client must start another for its next call.
func (p *ClientProcess) WasKilled() bool { return p.process.WasKilled() }

// CanServe reports whether the process has been started for the client that makes a call. A process must not
// serve any other, whose faults would miss it.
func (p *ClientProcess) CanServe(ctx context.Context) bool { return p.owner == live.ClientOf(ctx) }

// Dialer opens a connection, like net.Dialer.DialContext.
type Dialer = func(ctx context.Context, network, address string) (net.Conn, error)

// DialerOf returns the dialer for a [Client], given the context of Adapter.Dial or of any of the client's
// calls. Faults of single clients affect only the connections that it has opened.
func DialerOf(ctx context.Context) Dialer {
	if c := live.ClientOf(ctx); c != nil {
		return c.Dial
	}
	return new(net.Dialer).DialContext
}

// Dial opens a connection with DialerOf(ctx).
func Dial(ctx context.Context, network, address string) (net.Conn, error) {
	return DialerOf(ctx)(ctx, network, address)
}

// ReportTerm lets [LeaderReporter.Leads] state the term in which its node leads, before it returns. Reports then
// show terms, and mark deposed leaders. ctx is the context of that call.
func ReportTerm(ctx context.Context, term uint64) { live.SetTerm(ctx, term) }

// PostponeAnnouncement is for a method that does other work before it sends its request, such as a
// probe, or that may send none. Faults can wait for a transfer, a change of members or shards, an admin
// command or an operation, and Ordeal assumes that these methods send their request at once.
//
// A method that does not must call PostponeAnnouncement with its context before it blocks, and then
// announce for each request that it sends. announce does not block, and is safe for concurrent use.
func PostponeAnnouncement(ctx context.Context) (announce func(receiver *Node)) {
	a := live.AnnouncerOf(ctx)
	if a == nil {
		return func(*Node) {}
	}
	a.Postponed.Store(true)
	return func(receiver *Node) { a.Announce(receiver.ID) }
}
