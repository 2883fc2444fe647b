package machines

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"syscall"
	"time"

	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/servers"
	"ordeal/servers/internal/backend"
	"ordeal/servers/internal/network"
	"ordeal/servers/internal/wait"
	"ordeal/world"
)

// Package nemesis selects the faults of a run by the interfaces that its target implements. Which
// faults are possible here depends on the machine and on the adapter, so Cluster itself implements
// only target.Target. Each group of capabilities is a separate small type, which Unwrap returns
// only if it is available.

// clientsNode is the node ID that all clients share.
const clientsNode world.NodeID = network.Clients

// Nodes implements target.Target.
func (s *Cluster) Nodes() []target.Node { return targetNodes(present(s.nodes)) }

// NameOf returns the name of a node, even if it has left the cluster; see target.Node.
func (s *Cluster) NameOf(id world.NodeID) string {
	node := xslices.Find(targetNodes(s.nodes), func(n target.Node) bool { return n.ID == id })
	return cmp.Or(node.Name, fmt.Sprintf("node %d", id))
}

// targetNodes describes the machines and the clients to package nemesis.
func targetNodes(machines []*Machine) []target.Node {
	clients := target.Node{ID: clientsNode, Name: "clients", Role: target.RoleClient}
	return append(xslices.Map(machines, asTarget), clients)
}

// asTarget describes the machine to package nemesis.
func asTarget(m *Machine) target.Node {
	return target.Node{ID: world.NodeID(m.ID), Name: m.Name, Role: m.Role, Service: m.Service, NonVoter: m.NonVoter}
}

// node returns the machine with the given ID, which must be valid.
func (s *Cluster) node(id world.NodeID) *Machine { return s.nodes[id-1] }

// Up implements target.Target. A node whose process has exited is not up.
func (s *Cluster) Up(id world.NodeID) bool { return id == clientsNode || s.node(id).IsUp() }

// Crash implements target.Target.
func (s *Cluster) Crash(id world.NodeID) (target.LostWrites, error) {
	return s.processes.Blackout([]world.NodeID{id}, false /* atOnce */)
}

// Restart implements target.Target.
func (s *Cluster) Restart(id world.NodeID) error { return s.node(id).Start() }

// Unwrap returns the values in which target.As searches for capabilities: those that this machine
// supports, and those of the adapter.
func (s *Cluster) Unwrap() []any {
	parts := []any{s.processes, reconfigurations{s}, s.states, s.clientFaults, slowdowns{s}}
	if _, plain := s.state.Net.(*network.NoFaults); !plain {
		parts = append(parts, s.links)
	}
	if s.cfg.Disks {
		parts = append(parts, disks{s}, s.crashes)
	}
	if s.cfg.Simulation != nil {
		parts = append(parts, s.pauses)
	}
	if s.cfg.Clocks {
		parts = append(parts, clocks{s})
	}
	if len(s.cfg.Settings.Failpoints) > 0 {
		parts = append(parts, s.failpoints)
	}
	if s.rollout != nil {
		parts = append(parts, s.rollout)
	}
	return append(parts, s.adapterCapabilities()...)
}

// adapterCapabilities returns the nemesis capabilities that the adapter's optional interfaces
// provide.
func (s *Cluster) adapterCapabilities() (parts []any) {
	a := s.cfg.Adapter
	parts = s.coordinatorCapabilities()
	if s.shards != nil {
		parts = append(parts, s.shards.Capabilities()...)
	} else if s.leaders != nil {
		parts = append(parts, s.leaders)
		if t, ok := servers.As[servers.Transfer](a); ok {
			parts = append(parts, leaderTransferer{cluster: s, adapter: t})
		}
	}
	if s.resizer != nil {
		parts = append(parts, s.resizer)
	}
	if m, ok := servers.As[servers.Maintenance](a); ok {
		parts = append(parts, adminCommander{cluster: s, Maintenance: m})
	}
	if _, ok := servers.As[servers.Members](a); ok && len(s.Voters()) >= ReplaceMinNodes {
		parts = append(parts, memberReplacer{cluster: s})
	}
	return parts
}

// RunsProcesses reports whether the nodes are real processes, which compete for the machine's processors.
func (s *Cluster) RunsProcesses() bool { return s.cfg.Simulation == nil && s.cfg.WrapBackend == nil }

// SetTraits implements target.Described.
func (s *Cluster) SetTraits(t *target.Traits) {
	t.Election = s.cfg.ElectionTime()
	t.RequestTimeout = s.cfg.Timeout
	t.RandomPauses = s.cfg.RandomPauses
	t.Go = func(f func(world.Proc)) { s.run.GoFault(f) }
	t.ManyRuns = s.cfg.Simulation != nil
	t.StorageFaults = s.cfg.Disks
	t.ServerFailpoints = len(s.cfg.Settings.Failpoints) > 0
	t.Triggers = s.states.Triggers
	t.WatchNodes = s.watcher.Store
	if s.states.hasElections() {
		t.WatchLeaders = s.states.watchLeaders
	}
	t.KnownLeader = s.knownLeader
	t.LacksData = s.lacksData
	if shards, ok := servers.As[servers.Shards](s.cfg.Adapter); ok {
		t.LeadersVote = shards.Sharding().LeadersVote
	}
}

// processes provides the capabilities that need only signals and files, and so are always available.
type processes struct {
	cluster *Cluster
	// operators runs the repairs of nodes in the background.
	operators wait.Repeater
}

// Processes returns those capabilities, for a step or a check that injects a fault itself.
func (s *Cluster) Processes() target.Processes { return s.processes }

// Blackout implements target.Processes. All nodes are frozen before the first is killed.
func (s *processes) Blackout(ids []world.NodeID, atOnce bool) (sum target.LostWrites, errs error) {
	s.cluster.state.PowerLoss.Store(true)
	called := time.Now()
	for _, m := range s.cluster.nodes { // in a fixed order, because blackouts may overlap
		if slices.Contains(ids, world.NodeID(m.ID)) {
			m.powerMu.Lock()
			defer m.powerMu.Unlock()
		}
	}
	acked := s.cluster.lastAckTime
	if atOnce {
		acked = nil
	}
	// An acknowledged write is lost only if a majority loses it, which separate choices seldom achieve.
	losesAll := len(ids) > 1 && !atOnce && rand.IntN(2) == 0
	var all sync.WaitGroup
	for _, id := range ids {
		all.Go(func() { s.cluster.node(id).cutPower(acked, losesAll) })
	}
	all.Wait()
	sum.Delay = time.Since(called)

	for _, id := range ids {
		lost, err := s.cluster.node(id).settle()
		s.cluster.node(id).recordPowerLoss()
		sum.Count += lost.Count
		sum.Unit = cmp.Or(sum.Unit, lost.Unit)
		errs = errors.Join(errs, err)
	}
	return sum, errs
}

// Kill implements target.Processes.
func (s *processes) Kill(id world.NodeID) error { return s.cluster.node(id).Kill() }

// StopGracefully implements target.Processes.
//
// It sends SIGTERM to all nodes at once, and kills those that are still running after an election
// time.
func (s *processes) StopGracefully(ids []world.NodeID) (killed []world.NodeID, err error) {
	// late is indexed by ID, so that each goroutine writes its own element.
	late := make([]bool, len(s.cluster.nodes)+1)
	err = wait.Each(ids, func(id world.NodeID) error {
		m := s.cluster.node(id)
		exited := terminate(m, s.cluster.params.Election)
		late[id] = !exited
		// After an exit, the kill only marks the node as stopped, so that Supervise leaves it down.
		return m.Kill()
	})
	return slices.DeleteFunc(slices.Clone(ids), func(id world.NodeID) bool { return !late[id] }), err
}

// terminate asks the node's processes to exit, and reports whether they have done so within the
// limit.
func terminate(m *Machine, limit time.Duration) (exited bool) {
	m.mu.Lock()
	run := m.run
	if !m.isRunningLocked() {
		m.mu.Unlock()
		return true
	}
	m.expectOrderlyExit("graceful stop")
	// Restore the history afterward, because this exit is not part of a crash loop.
	history := m.lastExits.Load()
	defer m.lastExits.Store(history)
	m.log.Note("process stopped by a fault")
	run.cause.Store(target.StopRequested)
	run.Signal(syscall.SIGTERM)
	m.mu.Unlock()
	select {
	case <-run.exited:
		return true
	case <-time.After(limit):
		return false
	}
}

// Exited implements target.Processes.
func (s *processes) Exited() (ids []world.NodeID) {
	for _, m := range s.cluster.nodes {
		if !m.powerMu.TryLock() {
			continue // a fault is stopping or starting the node
		}
		if m.UnexpectedExit() != "" {
			ids = append(ids, world.NodeID(m.ID))
		}
		m.powerMu.Unlock()
	}
	return ids
}

// Serves implements target.Processes.
func (s *processes) Serves(_ world.Proc, id world.NodeID) bool {
	return s.cluster.node(id).servesUnderLoad()
}

// Pause implements target.Pauses.
func (s *processes) Pause(id world.NodeID) error {
	m := s.cluster.node(id)
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.isRunningLocked() {
		m.paused.Store(true)
		backend.Pause(m.run)
	}
	return nil
}

// Resume implements target.Pauses. It counts one event, because the number of queued messages is
// unknown.
func (s *processes) Resume(id world.NodeID) (waiting uint64) {
	m := s.cluster.node(id)
	m.paused.Store(false)
	m.signal(syscall.SIGCONT)
	return 1
}

// Survivors implements target.Processes.
func (s *processes) Survivors() []world.NodeID {
	return IDsOf(xslices.Filter(s.cluster.nodes, (*Machine).isSurvivor))
}

// RestartSurvivors implements target.Processes.
func (s *processes) RestartSurvivors() {
	for _, m := range s.cluster.nodes {
		m.restartSurvivor()
	}
}

// disks provides the capabilities that require Config.Disks.
type disks struct{ cluster *Cluster }

// InjectDiskFault implements target.Disks.
func (s disks) InjectDiskFault(id world.NodeID, d world.DiskFault) error {
	s.cluster.node(id).injectDiskFault(d)
	return nil
}

// DiskOperationsAffected implements target.Disks.
func (s disks) DiskOperationsAffected(id world.NodeID) uint64 {
	m := s.cluster.node(id)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.countDiskCalls()
	return m.diskCalls
}

// clocks provides the capability that requires Config.Clocks.
type clocks struct{ cluster *Cluster }

// JumpWallClock implements target.WallClocks.
func (s clocks) JumpWallClock(id world.NodeID, delta time.Duration) error {
	m := s.cluster.node(id)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.clockOffset += delta
	// Some servers exit if their clock differs from those of their peers.
	if m.clockOffset.Abs() >= clockOffsetMin {
		m.setCause(&m.clockJump, "clock jump")
	}
	return m.backend.SetClock(m.runningProgram(), m.clockOffset)
}

// slowdowns implements target.Slowdowns.
type slowdowns struct{ cluster *Cluster }

// SlowDown implements target.Slowdowns.
func (s slowdowns) SlowDown(n world.NodeID, part world.SlowPart, limit time.Duration) error {
	if part == world.SlowPackets {
		return s.cluster.links.slowDown(n, limit)
	}
	s.cluster.node(n).backend.SlowDown(part, limit)
	return nil
}
