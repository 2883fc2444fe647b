package machines

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"ordeal/checker/report"
	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/servers"
	"ordeal/servers/internal/live"
	"ordeal/servers/internal/wait"
	"ordeal/world"
)

// leaderTracker tracks the leader by polling. Faults need the current leader immediately, and
// reports need the history of leaders.
type leaderTracker struct {
	// leads reports whether a node claims to be the leader.
	leads func(context.Context, *servers.Node) (bool, error)
	// candidates has an element for each node that may lead.
	candidates []*candidate
	// now returns the time of the run, on the scale of its history.
	now func() world.Time
	// stopPolling ends the polling.
	stopPolling func()
	// publish is called with the result of each poll, and elected once for each election. They must not block.
	publish func(leader int)
	elected func(*Machine)
	// isUrgent reports whether an election must be noticed at once, while the given node or none is the leader.
	isUrgent func(leader world.NodeID) bool

	// current is the ID of the leader, or 0 if none is known.
	current atomic.Int64

	// mu guards the fields below, and those of the candidates.
	mu sync.Mutex
	// history lists the leaders in time order. It may be read once the polling has ended.
	history []report.Leader
	// roles records what each node has claimed. It may be read once the polling has ended.
	roles report.RoleLog
	// claims counts the claims of leadership that have begun.
	claims int
	// logsElections is set if the log of its node has announced the latest of them.
	logsElections bool
	// undisputed is the latest leader that a poll has confirmed, or 0 if a node has announced its
	// election since.
	undisputed world.NodeID
}

// candidate is a node that a leaderTracker polls.
type candidate struct {
	*Machine
	// wake ends the pause before the next poll.
	wake chan struct{}
	// claim is the number of the node's current claim of leadership, or 0. A node that runs but does not
	// respond keeps its claim, as a paused leader does.
	claim int
	// term is the one that the node has reported with its latest claim, or 0.
	term uint64
	// responds is set if the latest poll has had a response.
	responds bool
	// announcedAt is when the node has logged an election that no poll has confirmed, or zero.
	announcedAt time.Time
}

const (
	// leaderPollInterval is the interval for polling the nodes for leadership.
	leaderPollInterval = 200 * time.Millisecond
	// followerPollInterval replaces it for the followers of a leader, if the nodes log their elections.
	followerPollInterval = time.Second
	// leaderWaitInterval replaces it just after such a line, and while a fault waits for an election that is
	// due. It is also the interval at which a fault that waits for a leader checks the result.
	leaderWaitInterval = 10 * time.Millisecond
	// leaderTimeout is how long a fault that targets the leader waits for one.
	leaderTimeout = time.Second
)

// announcementPattern matches the usual ways in which a node logs its own election. A poll would notice that
// only after the leader's first commit. The line times faults and requests, but only polls name the leader.
var announcementPattern = regexp.MustCompile(
	`\b(bec[ao]m\w+|enter\w*|(switch|transition)\w* to|am|now) (the )?leader\b`)

// watchLeaders starts polling for the leader of the system and that of its coordinator, if the adapter
// can report them.
func (s *Cluster) watchLeaders(now func() world.Time) {
	if reporter, ok := servers.As[servers.LeaderReporter](s.cfg.Adapter); ok {
		s.leaders = newLeaderTracker(reporter.Leads, s.nodes, now)
		s.leaders.publish = func(leader int) {
			for _, m := range s.nodes {
				m.member.Leads.Store(m.ID == leader)
			}
		}
		s.leaders.elected = s.states.observeElection
		s.leaders.isUrgent = s.isElectionUrgent
		s.leaders.start()
		s.states.leaders.Store(s.leaders)
	}
	s.watchCoordinator(now)
}

// isElectionUrgent implements leaderTracker.isUrgent. The faults that matter most fall between an election and its
// first commit. Frequent polls would disturb real processes.
func (s *Cluster) isElectionUrgent(leader world.NodeID) bool {
	if s.cfg.Simulation == nil || !s.states.isAwaited(target.Elected) {
		return false
	}
	if leader == 0 || s.node(leader).paused.Load() {
		return true
	}
	return slices.ContainsFunc(s.nodes, func(m *Machine) bool {
		return s.links.isCut(leader, world.NodeID(m.ID)) || s.links.isCut(world.NodeID(m.ID), leader)
	})
}

// newLeaderTracker returns a tracker that has not started.
func newLeaderTracker(
	leads func(context.Context, *servers.Node) (bool, error), nodes []*Machine, now func() world.Time,
) *leaderTracker {
	l := &leaderTracker{leads: leads, now: now, publish: func(int) {}, elected: func(*Machine) {}}
	l.isUrgent = func(world.NodeID) bool { return false }
	for _, m := range nodes {
		l.candidates = append(l.candidates, &candidate{Machine: m, wake: make(chan struct{}, 1)})
	}
	return l
}

// start polls each node separately, so that one that does not respond delays no other.
func (l *leaderTracker) start() {
	l.stopPolling = wait.Background(context.Background(), func(ctx context.Context) {
		var all sync.WaitGroup
		for _, c := range l.candidates {
			all.Go(func() { l.keepPolling(ctx, c) })
		}
		all.Wait()
	})
}

// keepPolling polls a node until ctx ends.
func (l *leaderTracker) keepPolling(ctx context.Context, c *candidate) {
	for ctx.Err() == nil {
		pause := l.poll(c)
		select {
		case <-ctx.Done():
		case <-c.wake:
		case <-time.After(pause):
		}
	}
}

// stop ends the polling. l may be nil.
func (l *leaderTracker) stop() {
	if l != nil {
		l.stopPolling()
	}
}

// observeLine looks for an election in a line of a node's output. l may be nil.
func (l *leaderTracker) observeLine(m *Machine, line string) {
	if l == nil {
		return
	}
	if line = strings.ToLower(line); !strings.Contains(line, " leader") || !announcementPattern.MatchString(line) {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	c := l.candidates[m.ID-1]
	if c.isAnnounced() {
		return
	}
	c.announcedAt, l.undisputed = time.Now(), 0
	l.elected(m)
	select {
	case c.wake <- struct{}{}:
	default:
	}
}

// isAnnounced reports whether a poll is about to confirm the node's election.
func (c *candidate) isAnnounced() bool { return time.Since(c.announcedAt) < leaderPollInterval }

// poll polls a node, and returns the time until its next poll.
func (l *leaderTracker) poll(c *candidate) time.Duration {
	var claims, responds, hasTimedOut bool
	var term uint64
	asked := l.now()
	if began := time.Now(); c.IsUp() {
		leads, err := QueryNode(func(ctx context.Context, n *servers.Node) (bool, error) {
			return l.leads(live.WithTerm(ctx, &term), n)
		}, c.Node)
		claims = leads && err == nil
		responds = err == nil || errors.Is(err, servers.ErrNotLeader)
		hasTimedOut = time.Since(began) >= queryTimeout
	}
	isUp := c.IsUp()

	l.mu.Lock()
	defer l.mu.Unlock()
	c.responds = responds
	role := report.Role{Region: report.SingleRegion, Node: world.NodeID(c.ID), Kind: report.Following}
	wasAnnounced := !c.announcedAt.IsZero()
	isNew := isUp && claims && (c.claim == 0 || wasAnnounced || term != c.term)
	switch {
	case !isUp:
		c.claim, c.announcedAt = 0, time.Time{}
		l.roles.EndNode(l.now(), role.Node)
	case isNew:
		l.claims++
		c.claim, c.announcedAt, l.logsElections = l.claims, time.Time{}, wasAnnounced
		l.undisputed = role.Node
		c.term = term
		fallthrough
	case claims:
		role.Kind, role.Term = report.Leading, term
		l.roles.Set(l.now(), role)
	case !responds && !c.paused.Load(): // only a paused node is known to keep its role
		l.roles.EndNode(asked, role.Node)
	case responds:
		c.claim = 0
		if !c.isAnnounced() {
			c.announcedAt = time.Time{}
		}
		l.roles.Set(l.now(), role)
	}
	l.chooseLeader()
	if isNew && !wasAnnounced {
		l.elected(c.Machine)
	}

	switch {
	case hasTimedOut: // a poll should be waiting when the node continues, or its old role would last too long
		return time.Millisecond
	case c.isAnnounced():
		return leaderWaitInterval
	case l.logsElections && responds && !claims:
		return followerPollInterval
	case isUp && !claims && l.isUrgent(world.NodeID(l.current.Load())):
		return leaderWaitInterval
	}
	return leaderPollInterval
}

// chooseLeader publishes and records the node with the newest claim. A deposed leader may keep its claim
// until it learns of the new term, as it does behind a partition. l.mu must be held.
func (l *leaderTracker) chooseLeader() {
	leader, newest := 0, 0
	for _, c := range l.candidates {
		if c.responds && c.claim > newest {
			leader, newest = c.ID, c.claim
		}
	}
	l.publish(leader)
	l.current.Store(int64(leader))
	if n := len(l.history); n > 0 && l.history[n-1].Store == world.NodeID(leader) {
		return
	}
	l.history = append(l.history, report.Leader{Region: report.SingleRegion, Store: world.NodeID(leader), From: l.now()})
}

// Leader implements target.Leaders. It waits up to leaderTimeout for an election to finish.
func (l *leaderTracker) Leader() world.NodeID {
	deadline := time.Now().Add(leaderTimeout)
	for (l.current.Load() == 0 || l.announced() != 0) && time.Now().Before(deadline) {
		time.Sleep(leaderWaitInterval)
	}
	return world.NodeID(l.current.Load())
}

// announced returns a node whose election a poll is about to confirm, or 0.
func (l *leaderTracker) announced() world.NodeID {
	l.mu.Lock()
	defer l.mu.Unlock()
	if i := slices.IndexFunc(l.candidates, (*candidate).isAnnounced); i >= 0 {
		return world.NodeID(l.candidates[i].ID)
	}
	return 0
}

// likelyLeader returns the node that is known to lead or has just announced so, or 0. It does not wait.
func (l *leaderTracker) likelyLeader() world.NodeID {
	return cmp.Or(l.announced(), world.NodeID(l.current.Load()))
}

// knownLeader implements target.Traits.KnownLeader.
func (s *Cluster) knownLeader(role target.Role) world.NodeID {
	if role == target.RolePD {
		return s.coordinator.known()
	}
	return s.leaders.known()
}

// known returns the only node that can lead, or 0. If no node claims that role, an impaired one
// may have won an election without being able to respond. Only a log that announces each election
// rules that out. l may be nil.
func (l *leaderTracker) known() world.NodeID {
	if l == nil {
		return 0
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.logsElections && l.undisputed != 0 && l.current.Load() == 0 {
		return l.undisputed
	}
	if slices.ContainsFunc(l.candidates, (*candidate).isAnnounced) {
		return 0
	}
	return world.NodeID(l.current.Load())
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
	adapter servers.Transfer
}

// TransferLeader implements target.Transfers.
func (s leaderTransferer) TransferLeader(_ world.Proc, _ uint64, to world.NodeID) error {
	from := s.cluster.leaders.current.Load()
	if from == 0 {
		return fmt.Errorf("%w: no known leader", target.ErrCommandRejected)
	}
	leader, transferee := s.cluster.node(world.NodeID(from)), s.cluster.node(to)
	// A transfer is an election, and gets as much time.
	ctx, cancel := context.WithTimeout(context.Background(), s.cluster.params.Election)
	defer cancel()
	transfer := func(ctx context.Context) error { return s.adapter.Transfer(ctx, leader.Node, transferee.Node) }
	return markRejection(s.cluster.Request(ctx, StateTransfer, rolesOf(leader, transferee), transfer))
}

// watchCoordinator starts polling for the leader of the coordinator, if the adapter can report it.
func (s *Cluster) watchCoordinator(now func() world.Time) {
	adapter, ok := servers.As[servers.Coordinator](s.cfg.Adapter)
	members := xslices.Filter(s.services(), func(m *Machine) bool { return m.Role == target.RolePD })
	if !ok || len(members) == 0 {
		return
	}
	s.coordinator = newLeaderTracker(adapter.LeadsService, members, now)
	s.coordinator.start()
}

// coordinatorCapabilities returns the capabilities of package target that concern the coordinator's
// leader.
func (s *Cluster) coordinatorCapabilities() []any {
	if s.coordinator == nil {
		return nil
	}
	if adapter, ok := servers.As[servers.CoordinatorTransfer](s.cfg.Adapter); ok {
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
	adapter servers.CoordinatorTransfer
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
