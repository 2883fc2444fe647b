package process

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"ordeal/harness"
	"ordeal/nemesis"
	"ordeal/workloads"
	"ordeal/world"
)

// readyKey is read to check that a node responds. No workload writes it.
const readyKey = "ordeal-ready"

// Ready implements harness.Ready. It returns nil once every node responds, and a permanent error
// if a node is in a crash loop.
func (s *System) Ready(world.Proc) error {
	if err := s.Aborted(); err != nil {
		return harness.Permanent(err)
	}
	err := s.checkAllServing()
	if err == nil && s.shards != nil && !s.ready.Load() {
		err = s.shards.checkReady()
	}
	s.notReady.Store(&err)
	if err == nil {
		wasReady := s.ready.Swap(true)
		if !wasReady {
			s.cfg.simulation.reseed()
		}
		return nil
	}
	if services := s.failingServices(); services != "" {
		return fmt.Errorf("%s; %w", services, err)
	}
	if !s.ready.Load() {
		return s.examinePorts(err)
	}
	return err
}

// checkAllServing performs the adapter's setup, and returns the first reason why a node is not
// ready.
func (s *System) checkAllServing() error {
	for _, m := range s.nodes {
		if e := m.exits(); e.inCrashLoop() {
			return harness.Permanent(fmt.Errorf("%s %v", m.title(), e))
		}
	}
	for _, m := range s.nodes {
		if m.unexpectedExit() != "" {
			return fmt.Errorf("%s %v", m.title(), m.exits())
		}
	}
	if a, ok := As[Setup](s.cfg.Adapter); ok && !s.isSetUp {
		first := s.nodes[0]
		err := withTimeout(commandTimeout, func(ctx context.Context) error { return a.Setup(ctx, first.Node) })
		if err != nil {
			return fmt.Errorf("set up %s: %w%s", first.Name, err, logSuffix(first.likelyCause()))
		}
		s.isSetUp = true
	}
	return s.probeAll()
}

// probeAll returns the first reason why a node does not serve. It probes all nodes even after an error,
// because it matters whether any of them serves.
//
// A server that drops concurrent requests has a bug, which only the runs can report. At the start, the
// probes are therefore repeated one at a time if some have timed out while another has succeeded.
func (s *System) probeAll() error {
	probe := func(m *machine) error {
		if err := s.checkServing(m); err != nil {
			return m.explainNotServing(err)
		}
		return nil
	}
	began := time.Now()
	err := eachConcurrently(s.nodes, probe)
	hasServed := func(m *machine) bool { return m.served.Load() }
	if err == nil || s.ready.Load() || time.Since(began) < queryTimeout || !slices.ContainsFunc(s.stores(), hasServed) {
		return err
	}
	for _, m := range s.nodes {
		if err := probe(m); err != nil {
			return err
		}
	}
	return nil
}

// checkServing returns nil if the node is ready.
//
// A successful probe also ends the node's series of consecutive exits, unless the node has exited
// again during the probe.
func (s *System) checkServing(m *machine) error {
	if m.isAbsent() {
		return nil // a spare need not serve
	}
	if err := m.checkMember(); err != nil {
		return err
	}
	before := m.lastExits.Load()
	after := m.exits()
	after.consecutive = 0
	timeout := queryTimeout
	startsInRealTime := !s.ready.Load() && s.cfg.simulation == nil
	if startsInRealTime || s.settings.Operations != nil {
		timeout = max(timeout, s.cfg.timeout) // a user's client may need longer to connect
	}
	err := withTimeout(timeout, func(ctx context.Context) error { return s.probeReady(ctx, m.Node) })
	if err != nil {
		return err
	}
	if !m.isUp() {
		return nil // the client has used another node, which proves nothing about this one
	}
	if m.lastExits.CompareAndSwap(before, &after) {
		m.served.Store(true)
		m.reconfigured.Store(false)
		s.rollout.noteServing(m)
	}
	return nil
}

// probeReady calls the adapter's readiness check, or else the default one.
func (s *System) probeReady(ctx context.Context, n *Node) error {
	if r, ok := s.cfg.Adapter.(Ready); ok {
		return r.Ready(ctx, n)
	}
	return ProbeClient(ctx, s.cfg.Adapter, n)
}

// ProbeClient performs the default readiness check. It calls a new client's method Ready, if there
// is one, and otherwise ProbeRead. A helper is always ready.
func ProbeClient(ctx context.Context, a Adapter, n *Node) error {
	if n.Role != nemesis.RoleStore {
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
// queue, stream, watch or lock of that name instead.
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
		_, err := l.Lock(ctx, name, probeLease)
		if err == nil {
			err = l.Unlock(ctx, name)
		}
		return probeError("a new lock", err)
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
