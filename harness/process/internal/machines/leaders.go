package machines

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"ordeal/checker/report"
	"ordeal/harness/internal/wait"
	"ordeal/harness/process"
	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// leaderTracker tracks the leader by polling. Faults need the current leader immediately, and
// reports need the history of leaders.
type leaderTracker struct {
	// leads reports whether a node claims to be the leader.
	leads func(context.Context, *process.Node) (bool, error)
	// nodes lists the candidates.
	nodes []*Machine
	// now returns the time of the run, on the scale of its history.
	now func() world.Time
	// stopPolling ends the polling.
	stopPolling func()
	// publish is called with the result of each poll.
	publish func(leader int)

	// current is the ID of the leader, or 0 if none is known.
	current atomic.Int64
	// history lists the leaders in time order. It may be read once the polling has ended.
	history []report.Leader
	// roles records what each node has claimed. It may be read once the polling has ended.
	roles report.RoleLog
	// claimed holds the nodes' claims of leadership in the previous poll.
	claimed []bool
}

// leaderPollInterval is the interval for polling the nodes for leadership.
const leaderPollInterval = 200 * time.Millisecond

// leaderTimeout is how long a fault that targets the leader waits for one.
const leaderTimeout = time.Second

// leaderWaitInterval is the interval at which such a fault checks the result of the latest poll.
const leaderWaitInterval = leaderPollInterval / 4

// watchLeaders starts polling for the leader of the system and that of its coordinator, if the adapter
// can report them.
func (s *Cluster) watchLeaders(now func() world.Time) {
	if reporter, ok := process.As[process.LeaderReporter](s.cfg.Adapter); ok {
		s.leaders = startLeaderTracker(reporter.Leads, s.nodes, now, func(leader int) {
			for _, m := range s.nodes {
				m.member.Leads.Store(m.ID == leader)
			}
		})
	}
	s.watchCoordinator(now)
}

// startLeaderTracker starts polling the nodes.
func startLeaderTracker(
	leads func(context.Context, *process.Node) (bool, error), nodes []*Machine, now func() world.Time, publish func(int),
) *leaderTracker {
	l := &leaderTracker{leads: leads, nodes: nodes, now: now, publish: publish}
	l.stopPolling = wait.Background(context.Background(), func(ctx context.Context) {
		l.poll()
		for wait.Sleep(ctx, leaderPollInterval) {
			l.poll()
		}
	})
	return l
}

// stop ends the polling. l may be nil.
func (l *leaderTracker) stop() {
	if l != nil {
		l.stopPolling()
	}
}

// poll polls all nodes concurrently. If several claim to be the leader, it prefers the new one.
//
// A deposed leader may keep its claim until it learns of the new term, as it does behind a
// partition.
func (l *leaderTracker) poll() {
	isLeader := make([]bool, len(l.nodes))
	responded := make([]bool, len(l.nodes))
	_ = wait.Each(l.nodes, func(m *Machine) (err error) { // a failing node is not the leader
		if m.IsUp() {
			i := slices.Index(l.nodes, m)
			isLeader[i], err = QueryNode(l.leads, m.Node)
			responded[i] = err == nil
		}
		return err
	})

	last := int(l.current.Load())
	leader := 0
	for i, m := range l.nodes {
		if isLeader[i] && (leader == 0 || m.ID != last) {
			leader = m.ID
		}
	}
	l.publish(leader)
	l.current.Store(int64(leader))
	l.record(leader, isLeader)
	l.recordRoles(isLeader, responded)
}

// recordRoles adds the result of a poll to the roles. A node that runs but does not respond keeps its role,
// as a paused leader does.
func (l *leaderTracker) recordRoles(claims, responded []bool) {
	now := l.now()
	for i, m := range l.nodes {
		role := report.Role{Region: report.SingleRegion, Node: world.NodeID(m.ID), Kind: report.Following}
		if claims[i] {
			role.Kind = report.Leading
		}
		if !m.IsUp() {
			l.roles.EndNode(now, role.Node)
		} else if responded[i] {
			l.roles.Set(now, role)
		}
	}
}

// record adds the result of a poll to the history. While a deposed leader keeps its claim, polls
// alternate between it and its successor, which is not a change of leadership.
func (l *leaderTracker) record(leader int, claims []bool) {
	sameClaims := slices.Equal(claims, l.claimed)
	l.claimed = claims
	if n := len(l.history); n > 0 && (sameClaims || l.history[n-1].Store == world.NodeID(leader)) {
		return
	}
	l.history = append(l.history, report.Leader{
		Region: report.SingleRegion,
		Store:  world.NodeID(leader),
		From:   l.now(),
		Term:   uint64(len(l.history) + 1), // the real term is unknown
	})
}

// Leader implements target.Leaders. It waits up to leaderTimeout for an election to finish.
func (l *leaderTracker) Leader() world.NodeID {
	deadline := time.Now().Add(leaderTimeout)
	for {
		leader := l.current.Load()
		if leader != 0 || time.Now().After(deadline) {
			return world.NodeID(leader)
		}
		time.Sleep(leaderWaitInterval)
	}
}

// AwaitLeader returns the ID of the leader, or 0 if the adapter reports none within leaderTimeout.
func (s *Cluster) AwaitLeader() world.NodeID {
	if s.leaders == nil {
		return 0
	}
	return s.leaders.Leader()
}

// leaderTransferer provides leader transfers through an adapter. It requires a LeaderReporter too,
// which identifies the source of the transfer.
type leaderTransferer struct {
	cluster *Cluster
	adapter process.Transfer
}

// TransferLeader implements target.Transfers.
func (s leaderTransferer) TransferLeader(_ world.Proc, _ uint64, to world.NodeID) error {
	from := s.cluster.leaders.current.Load()
	if from == 0 {
		return errors.New("no known leader")
	}
	// A fault may aim at either end of the transfer.
	ends := []world.NodeID{world.NodeID(from), to}
	s.cluster.states.observe(s.cluster.node(ends[rand.IntN(len(ends))]), StateTransfer, "" /* kind */)
	timeout := s.cluster.params.Election // a transfer is an election
	return wait.WithTimeout(timeout, func(ctx context.Context) error {
		return s.adapter.Transfer(ctx, s.cluster.node(world.NodeID(from)).Node, s.cluster.node(to).Node)
	})
}

// watchCoordinator starts polling for the leader of the coordinator, if the adapter can report it.
func (s *Cluster) watchCoordinator(now func() world.Time) {
	adapter, ok := process.As[process.Coordinator](s.cfg.Adapter)
	members := xslices.Filter(s.services(), func(m *Machine) bool { return m.Role == target.RolePD })
	if !ok || len(members) == 0 {
		return
	}
	s.coordinator = startLeaderTracker(adapter.LeadsService, members, now, func(int) {})
}

// coordinatorCapabilities returns the capabilities of package target that concern the coordinator's
// leader.
func (s *Cluster) coordinatorCapabilities() []any {
	if s.coordinator == nil {
		return nil
	}
	if adapter, ok := process.As[process.CoordinatorTransfer](s.cfg.Adapter); ok {
		return []any{coordinatorTransferer{coordinatorLeader: coordinatorLeader{cluster: s}, adapter: adapter}}
	}
	return []any{coordinatorLeader{cluster: s}}
}

// coordinatorLeader lets faults target the leader of the coordinator.
type coordinatorLeader struct{ cluster *Cluster }

// PDLeader implements target.PDLeaders.
func (c coordinatorLeader) PDLeader() world.NodeID { return c.cluster.coordinator.Leader() }

// coordinatorTransferer also provides transfers of that leadership.
type coordinatorTransferer struct {
	coordinatorLeader
	adapter process.CoordinatorTransfer
}

// TransferPD implements target.PDMembers.
func (c coordinatorTransferer) TransferPD(_ world.Proc, to world.NodeID) error {
	from := c.PDLeader()
	if from == 0 {
		return errors.New("no known leader")
	}
	return wait.WithTimeout(memberChangeTimeout, func(ctx context.Context) error {
		return c.adapter.TransferService(ctx, c.cluster.node(from).Node, c.cluster.node(to).Node)
	})
}
