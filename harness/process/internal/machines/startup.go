package machines

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"ordeal/harness"
	"ordeal/harness/internal/wait"
	"ordeal/harness/process"
	"ordeal/harness/process/internal/serverlog"
)

// Startup follows a cluster until all its nodes have served.
type Startup struct {
	cluster *Cluster
	// notReady is the latest result of Ready.
	notReady atomic.Pointer[error]
	// unreadySince is the time at which Ready first failed in real time, or nil.
	unreadySince atomic.Pointer[time.Time]
	// ports is the latest result of examinePorts, or nil.
	ports atomic.Pointer[portDiagnosis]
	// isSetUp is set once the adapter's Setup has succeeded.
	isSetUp bool
}

// WasReady reports whether Ready has ever succeeded.
func (u *Startup) WasReady() bool { return u.cluster.ready.Load() }

// Ready returns nil if every node responds, and a permanent error if a node is in a crash loop. Calls
// must not overlap.
func (u *Startup) Ready() error {
	if err := u.cluster.Aborted(); err != nil {
		return harness.Permanent(err)
	}
	err := u.checkReady()
	u.notReady.Store(&err)
	if err == nil {
		wasReady := u.cluster.ready.Swap(true)
		if !wasReady {
			u.cluster.cfg.Simulation.Reseed()
		}
		return nil
	}
	if services := u.cluster.Supervisor.failingServices(); services != "" {
		return fmt.Errorf("%s; %w", services, err)
	}
	if !u.cluster.ready.Load() {
		return u.examinePorts(err)
	}
	return err
}

// checkReady returns nil if all nodes serve and, at the first start, all shards do.
func (u *Startup) checkReady() error {
	if err := u.checkAllServing(); err != nil {
		return err
	}
	if u.cluster.shards == nil || u.cluster.ready.Load() {
		return nil
	}
	return u.cluster.shards.CheckReady()
}

// checkAllServing performs the adapter's setup, and returns the first reason why a node is not
// ready.
func (u *Startup) checkAllServing() error {
	for _, m := range u.cluster.nodes {
		if e := m.Exits(); e.InCrashLoop() {
			return harness.Permanent(fmt.Errorf("%s %v", m.Title(), e))
		}
	}
	for _, m := range u.cluster.nodes {
		if m.UnexpectedExit() != "" {
			return fmt.Errorf("%s %v", m.Title(), m.Exits())
		}
	}
	if a, ok := process.As[process.Setup](u.cluster.cfg.Adapter); ok && !u.isSetUp {
		first := u.cluster.nodes[0]
		err := wait.WithTimeout(CommandTimeout, func(ctx context.Context) error { return a.Setup(ctx, first.Node) })
		if err != nil {
			return fmt.Errorf("set up %s: %w%s", first.Name, err, serverlog.Quote(first.LikelyCause()))
		}
		u.isSetUp = true
	}
	return u.probeAll()
}

// probeAll returns the first reason why a node does not serve. It probes all nodes even after an error,
// because it matters whether any of them serves.
//
// A server that drops concurrent requests has a bug, which only the runs can report. At the start, the
// probes are therefore repeated one at a time if some have timed out while another has succeeded.
func (u *Startup) probeAll() error {
	probe := func(m *Machine) error {
		if err := m.CheckServing(); err != nil {
			return explainNotServing(m, err)
		}
		return nil
	}
	began := time.Now()
	err := wait.Each(u.cluster.nodes, probe)
	if err == nil || u.cluster.ready.Load() {
		return err
	}
	hasServed := func(m *Machine) bool { return m.served.Load() }
	if time.Since(began) < queryTimeout || !slices.ContainsFunc(u.cluster.Stores(), hasServed) {
		return err
	}
	for _, m := range u.cluster.nodes {
		if err := probe(m); err != nil {
			return err
		}
	}
	return nil
}

// explainNotServing describes a failed readiness probe. It quotes the log only if the node is down,
// because a running node may have logged errors from which it has long recovered.
func explainNotServing(m *Machine, err error) error {
	if !m.IsUp() {
		return fmt.Errorf("%s: %w%s", m.Title(), err, serverlog.Quote(m.LikelyCause()))
	}
	return fmt.Errorf("%s is running, but is not ready: %w", m.Title(), err)
}

// CheckServing returns nil if the node is ready.
//
// A successful probe also ends the node's series of consecutive exits, unless the node has exited
// again during the probe.
func (m *Machine) CheckServing() error {
	s := m.cluster
	if m.IsAbsent() {
		return nil // a spare need not serve
	}
	if err := m.CheckMember(); err != nil {
		return err
	}
	before := m.lastExits.Load()
	after := m.Exits()
	after.consecutive = 0
	timeout := queryTimeout
	startsInRealTime := !s.ready.Load() && s.cfg.Simulation == nil
	if startsInRealTime || s.settings.Operations != nil {
		timeout = max(timeout, s.cfg.Timeout) // a user's client may need longer to connect
	}
	err := wait.WithTimeout(timeout, func(ctx context.Context) error { return probeReady(ctx, s.cfg.Adapter, m.Node) })
	if err != nil {
		return err
	}
	if !m.IsUp() {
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
func probeReady(ctx context.Context, a process.Adapter, n *process.Node) error {
	if r, ok := a.(process.Ready); ok {
		return r.Ready(ctx, n)
	}
	return process.ProbeClient(ctx, a, n)
}
