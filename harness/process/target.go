package process

import (
	"cmp"
	"errors"
	"slices"
	"sync"
	"syscall"
	"time"

	"ordeal/harness/internal/network"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/world"
)

// Package nemesis selects the faults of a run by the interfaces that its target implements. Which
// faults are possible here depends on the machine and on the adapter, so System itself implements
// only nemesis.Target. Each group of capabilities is a separate small type, which Unwrap returns
// only if it is available.

// clientsNode is the node ID that all clients share.
const clientsNode world.NodeID = network.Clients

// Nodes implements nemesis.Target.
func (s *System) Nodes() []nemesis.Node { return targetNodes(present(s.nodes)) }

// targetNodes describes the machines and the clients to package nemesis.
func targetNodes(machines []*machine) []nemesis.Node {
	clients := nemesis.Node{ID: clientsNode, Name: "clients", Role: nemesis.RoleClient}
	return append(xslices.Map(machines, (*machine).asTarget), clients)
}

// asTarget describes the machine to package nemesis.
func (m *machine) asTarget() nemesis.Node {
	return nemesis.Node{ID: world.NodeID(m.ID), Name: m.Name, Role: m.Role, Service: m.Service}
}

// node returns the machine with the given ID, which must be valid.
func (s *System) node(id world.NodeID) *machine { return s.nodes[id-1] }

// Up implements nemesis.Target. A node whose process has exited is not up.
func (s *System) Up(id world.NodeID) bool { return id == clientsNode || s.node(id).isUp() }

// Crash implements nemesis.Target.
func (s *System) Crash(id world.NodeID) (nemesis.LostWrites, error) {
	return processes{s}.Blackout([]world.NodeID{id})
}

// Restart implements nemesis.Target.
func (s *System) Restart(id world.NodeID) error { return s.node(id).start() }

// Unwrap returns the values in which nemesis.As searches for capabilities: those that this machine
// supports, and those of the adapter.
func (s *System) Unwrap() []any {
	parts := []any{processes{s}, reconfigurations{s}, s.data, s.states}
	if _, plain := s.net.(*network.NoFaults); !plain {
		parts = append(parts, s.links)
	}
	if s.cfg.disks {
		parts = append(parts, disks{s}, s.crashes)
	}
	if s.cfg.simulation != nil {
		parts = append(parts, manyRuns{}, s.pauses)
	}
	if s.cfg.clocks {
		parts = append(parts, clocks{s})
	}
	if len(s.cfg.Settings.Failpoints) > 0 {
		parts = append(parts, s.points)
	}
	if s.rollout != nil {
		parts = append(parts, s.rollout)
	}
	return append(parts, s.adapterCapabilities()...)
}

// manyRuns marks a system in simulated time, where a search performs many short runs rather than
// one long run.
type manyRuns struct{}

// ManyRuns implements nemesis.ManyRuns.
func (manyRuns) ManyRuns() {}

// processes provides the capabilities that need only signals, and are therefore always available.
type processes struct{ sys *System }

// Go implements nemesis.Concurrent.
func (s processes) Go(f func(world.Proc)) { s.sys.spawn(f) }

// Blackout implements nemesis.Blackouts. All nodes are frozen before the first is killed.
func (s processes) Blackout(ids []world.NodeID) (sum nemesis.LostWrites, errs error) {
	s.sys.powerLost.Store(true)
	called := time.Now()
	for _, m := range s.sys.nodes { // in a fixed order, because blackouts may overlap
		if slices.Contains(ids, world.NodeID(m.ID)) {
			m.powerMu.Lock()
			defer m.powerMu.Unlock()
		}
	}
	var all sync.WaitGroup
	for _, id := range ids {
		all.Go(func() { s.sys.node(id).cutPower(s.sys.lastAckTime) })
	}
	all.Wait()
	sum.Delay = time.Since(called)

	for _, id := range ids {
		lost, err := s.sys.node(id).settle()
		s.sys.node(id).recordPowerLoss(lost)
		sum.Count += lost.Count
		sum.Unit = cmp.Or(sum.Unit, lost.Unit)
		errs = errors.Join(errs, err)
	}
	return sum, errs
}

// Kill implements nemesis.Processes.
func (s processes) Kill(id world.NodeID) error { return s.sys.node(id).kill() }

// StopGracefully implements nemesis.Processes.
//
// It sends SIGTERM to all nodes at once, and kills those that are still running after an election
// time.
func (s processes) StopGracefully(ids []world.NodeID) (killed []world.NodeID, err error) {
	// late is indexed by ID, so that each goroutine writes its own element.
	late := make([]bool, len(s.sys.nodes)+1)
	err = eachConcurrently(ids, func(id world.NodeID) error {
		m := s.sys.node(id)
		exited := m.terminate(s.ElectionMax())
		late[id] = !exited
		// After an exit, the kill only marks the node as stopped, so that Supervise leaves it down.
		return m.kill()
	})
	return slices.DeleteFunc(slices.Clone(ids), func(id world.NodeID) bool { return !late[id] }), err
}

// Exited implements nemesis.Processes.
func (s processes) Exited() (ids []world.NodeID) {
	for _, m := range s.sys.nodes {
		if !m.powerMu.TryLock() {
			continue // a fault is stopping or starting the node
		}
		if m.unexpectedExit() != "" {
			ids = append(ids, world.NodeID(m.ID))
		}
		m.powerMu.Unlock()
	}
	return ids
}

// Serves implements nemesis.Serving.
func (s processes) Serves(_ world.Proc, id world.NodeID) bool {
	return s.sys.checkServing(s.sys.node(id)) == nil
}

// ElectionMax implements nemesis.Pace.
func (s processes) ElectionMax() time.Duration { return electionMax(s.sys.cfg.Adapter) }

// electionMax returns the usual maximum time in which the adapter's system recovers from the loss
// of its leader.
func electionMax(a Adapter) time.Duration {
	return cmp.Or(TraitsOf(a).ElectionMax, defaultElectionMax)
}

// defaultElectionMax is the default of Traits.ElectionMax.
const defaultElectionMax = 2 * time.Second

// Pause implements nemesis.Pauses.
func (s processes) Pause(id world.NodeID) error {
	m := s.sys.node(id)
	m.paused.Store(true)
	m.signal(syscall.SIGSTOP)
	return nil
}

// Resume implements nemesis.Pauses. It returns the number of running nodes, because the number of
// queued messages is unknown.
func (s processes) Resume() (waiting uint64) {
	for _, m := range s.sys.nodes {
		m.paused.Store(false)
		if m.isUp() {
			m.signal(syscall.SIGCONT)
			waiting++
		}
	}
	return waiting
}

// disks provides the capabilities that require Config.disks.
type disks struct{ sys *System }

// InjectDiskFault implements nemesis.Disks.
func (s disks) InjectDiskFault(id world.NodeID, d nemesis.DiskFault) error {
	s.sys.node(id).injectDiskFault(d)
	return nil
}

// SupportsStorageFaults implements nemesis.Storage.
func (disks) SupportsStorageFaults() {}

// HealDisks implements nemesis.Disks.
func (s disks) HealDisks() (touched uint64) {
	for _, m := range s.sys.nodes {
		touched += m.healDisk()
	}
	return touched
}

// clocks provides the capability that requires Config.clocks.
type clocks struct{ sys *System }

// JumpWallClock implements nemesis.WallClocks.
func (s clocks) JumpWallClock(id world.NodeID, delta time.Duration) error {
	return s.sys.node(id).jumpClock(delta)
}
