package process

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"ordeal/nemesis/target"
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
		"a+b",                      // changes in the query of a URL, unless it is escaped; large values contain a plus sign
		"\xff\xfe\x80", "später ☃", // invalid and valid UTF-8
		string(make([]byte, 5000)), // exceeds a buffer of 4 KiB
	}
}
