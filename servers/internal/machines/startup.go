package machines

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"ordeal/harness"
	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/servers"
	"ordeal/servers/internal/serverlog"
	"ordeal/servers/internal/wait"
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
	// isSlow is set if a successful probe at the first start has taken longer than a status query may.
	isSlow atomic.Bool
	// partlyReadyAt is the time at which some stores first served while another rejected its probe.
	partlyReadyAt time.Time
	// acceptsRejections is set once that has lasted too long for a start; see noteRejection.
	acceptsRejections atomic.Bool
	// isSetUp is set once the adapter's Setup has succeeded.
	isSetUp bool
}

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
	if a, ok := servers.As[servers.Setup](u.cluster.cfg.Adapter); ok && !u.isSetUp {
		first, began := u.cluster.nodes[0], time.Now()
		err := wait.WithTimeout(CommandTimeout, func(ctx context.Context) error { return a.Setup(ctx, first.Node) })
		if err != nil {
			return fmt.Errorf("set up %s: %w%s", first.Name, err, first.QuoteErrorDuring(began, time.Now()))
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
	if errors.Is(err, servers.ErrRejected) && slices.ContainsFunc(u.cluster.Stores(), hasServed) {
		u.noteRejection()
	}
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

// noteRejection is called at the first start while some stores serve and another rejects its probe.
// After half of the time for a start, such a store counts as ready whenever another one serves. It may
// be a follower, and the check of availability decides whether it had to serve.
func (u *Startup) noteRejection() {
	if u.partlyReadyAt.IsZero() {
		u.partlyReadyAt = time.Now()
	}
	u.acceptsRejections.Store(time.Since(u.partlyReadyAt) >= u.cluster.params.StartTimeout/2)
}

// probe returns nil if a node is ready. timeout applies to each request.
func (u *Startup) probe(m *Machine, timeout time.Duration) error {
	try := func(m *Machine) error {
		return wait.WithTimeout(timeout, func(ctx context.Context) error {
			return probeReady(ctx, u.cluster.cfg.Adapter, m.Node)
		})
	}
	err := try(m)
	servesInstead := func(other *Machine) bool { return other != m && try(other) == nil }
	isAcceptable := errors.Is(err, servers.ErrRejected) && u.acceptsRejections.Load()
	if isAcceptable && slices.ContainsFunc(u.cluster.Stores(), servesInstead) {
		return nil
	}
	return err
}

// explainNotServing describes a failed readiness probe. It quotes the log only if the node is down,
// because a running node may have logged errors from which it has long recovered.
func explainNotServing(m *Machine, err error) error {
	if !m.IsUp() {
		return fmt.Errorf("%s: %w%s", m.Title(), err, m.QuoteCause())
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
	began := time.Now()
	if err := s.Startup.probe(m, s.Startup.probeTimeout()); err != nil {
		return err
	}
	if !s.ready.Load() && time.Since(began) > queryTimeout {
		s.Startup.isSlow.Store(true)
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

// servesUnderLoad reports whether the node is ready. A server may respond more slowly to a probe while its
// clients are running, so one that has timed out is repeated with the timeout of a request.
func (m *Machine) servesUnderLoad() bool {
	u, timeout := m.cluster.Startup, m.cluster.cfg.Timeout
	began := time.Now()
	if m.CheckServing() == nil {
		return true
	}
	wasImpatient := time.Since(began) >= u.probeTimeout() && u.probeTimeout() < timeout
	return wasImpatient && u.probe(m, timeout) == nil
}

// probeTimeout returns the timeout of a readiness probe. It is that of a request if the server may be
// slow, or a user's client may need long to connect.
func (u *Startup) probeTimeout() time.Duration {
	s := u.cluster
	mayBeSlow := !s.ready.Load() && (s.cfg.Simulation == nil || s.run.Now().Sub(0) > SlowStart)
	if mayBeSlow || u.isSlow.Load() || s.settings.Operations != nil {
		return max(queryTimeout, s.cfg.Timeout)
	}
	return queryTimeout
}

// probeReady calls the adapter's readiness check, or else the default one.
func probeReady(ctx context.Context, a servers.Adapter, n *servers.Node) error {
	if r, ok := a.(servers.Ready); ok {
		return r.Ready(ctx, n)
	}
	return servers.ProbeClient(ctx, a, n)
}

// SlowStart is how long the check waits for the nodes before it prints why they are not ready.
const SlowStart = 10 * time.Second

// ExplainWait prints the reason why the system has not become ready yet, if there is one.
func (u *Startup) ExplainWait(w io.Writer) {
	reason := u.notReady.Load()
	if reason == nil || *reason == nil || u.cluster.ready.Load() {
		return
	}
	fmt.Fprintf(w, "waiting at most %v for the nodes: %v\n", u.cluster.params.StartTimeout, *reason)
	if d := u.ports.Load(); d != nil && d.text != "" && !d.isFinal {
		fmt.Fprintln(w, d.text)
	}
}

// startAdvice returns lines that help to correct the setup of a system that has stopped without
// becoming ready. It returns "" if the cluster has run no command. isMistake reports whether the setup is
// evidently wrong, so that no layer of Ordeal can be the cause.
func (u *Startup) startAdvice() (advice string, isMistake bool) {
	if slices.ContainsFunc(u.cluster.nodes, func(m *Machine) bool { return m.lacksCommand }) {
		return "", true // the adapter's error has the remedy
	}
	if len(u.cluster.nodes) == 0 || u.cluster.nodes[0].args == nil {
		return "", false
	}
	if m := u.firstFailedStart(); m != nil {
		e := m.Exits()
		advice = serverlog.QuoteErrors(m.Name, e.errors) + fmt.Sprintf("\nthe command of %s was %q", m.Name, m.args)
		if remedy := serverlog.RemedyFor(e.errors); remedy != "" && !e.hadServed {
			return advice + "\n" + remedy, true
		}
		return advice, false
	}

	// The nodes ran, so the readiness probe is what failed.
	m := cmp.Or(u.firstUnserved(), u.cluster.nodes[0])
	advice = serverlog.QuoteErrors(m.Name, serverlog.ErrorLines(m.recentOutput())) +
		fmt.Sprintf("\nthe command of %s was %q", m.Name, m.args)
	d := u.ports.Load()
	if d != nil && d.text != "" {
		advice += "\n" + d.text
		if d.isMistake {
			return advice, true
		}
	}
	if reason := u.notReady.Load(); reason != nil && strings.Contains(fmt.Sprint(*reason), "connection refused") {
		if d == nil { // otherwise the ports are known, and a guess could contradict them
			advice += "\nthe server must listen on $HOST instead of localhost, and on the client's port"
		}
		return advice + "\nif the nodes are merely slow, raise start_timeout", false
	}
	return advice + "\nby default, each node, even a follower, must answer a read of an absent key without an error" +
		"\nif the error comes from the server, check its configuration, " +
		"and whether the client should report it as an absent key" +
		"\nif the client cannot connect, check that the node listens on its own address and the client's port" +
		"\nif only the leader serves, the client must report the others' responses as rejections" +
		"\nif the server refuses that read although it has started, declare another probe with the key ready" +
		"\nif the nodes are merely slow, raise start_timeout", false
}

// firstUnserved returns the first node whose latest process has not served, or nil.
func (u *Startup) firstUnserved() *Machine {
	return xslices.Find(u.cluster.nodes, func(m *Machine) bool { return !m.served.Load() })
}

// firstFailedStart returns a node that has exited and not served since, or nil. It prefers one whose
// log shows a mistake in the setup, because the others may have failed as a consequence.
func (u *Startup) firstFailedStart() (first *Machine) {
	for _, m := range u.cluster.nodes {
		e := m.Exits()
		if e.consecutive > 0 && serverlog.RemedyFor(e.errors) != "" {
			return m
		}
		if e.consecutive > 0 && first == nil {
			first = m
		}
	}
	return first
}

// StartFacts helps to decide whether the setup, the server or Ordeal has kept the nodes from
// becoming ready.
type StartFacts struct {
	// Served is set if a store has passed its readiness probe.
	Served bool `json:"served"`
	// Exited is set if a node has exited by itself, and has not served since or has done so
	// repeatedly.
	Exited bool `json:"exited"`
	// Advice is the result of startAdvice for a system that has not become ready.
	Advice string `json:"advice,omitempty"`
	// Mistake is set if the system has not become ready because its setup is evidently wrong.
	Mistake bool `json:"mistake,omitempty"`
}

// Facts returns the facts about a system that has stopped.
func (u *Startup) Facts() (facts StartFacts) {
	facts.Served = u.cluster.ready.Load() // the nodes may have exited since
	for _, m := range u.cluster.nodes {
		if m.Role == target.RoleStore && m.served.Load() {
			facts.Served = true
		}
		if e := m.Exits(); e.consecutive > 0 || (e.recent > 1 && e.isRecent()) {
			facts.Exited = true
		}
	}
	if !u.cluster.ready.Load() {
		facts.Advice, facts.Mistake = u.startAdvice()
	}
	return facts
}
