package process

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"ordeal/checker/report"
	"ordeal/world"
)

// leaderTracker tracks the leader by polling. Faults need the current leader immediately, and
// reports need the history of leaders.
type leaderTracker struct {
	adapter LeaderReporter
	// nodes is indexed by ID-1.
	nodes []*machine
	// now returns the time of the run, on the scale of its history.
	now func() world.Time
	// stop ends the polling.
	stop func()

	// current is the ID of the leader, or 0 if none is known.
	current atomic.Int64
	// history lists the leaders in time order. It may be read once the polling has ended.
	history []report.Leader
	// claimed holds the nodes' claims of leadership in the previous poll.
	claimed []bool
}

// leaderPollInterval is the interval for polling the nodes for leadership.
const leaderPollInterval = 200 * time.Millisecond

// leaderTimeout is how long a fault that targets the leader waits for one.
const leaderTimeout = time.Second

// leaderWaitInterval is the interval at which such a fault checks the result of the latest poll.
const leaderWaitInterval = leaderPollInterval / 4

// watchLeaders starts polling. It returns nil if the adapter does not implement Leads.
func watchLeaders(a Adapter, nodes []*machine, now func() world.Time) *leaderTracker {
	reporter, ok := As[LeaderReporter](a)
	if !ok {
		return nil
	}
	l := &leaderTracker{adapter: reporter, nodes: nodes, now: now}
	l.stop = startBackground(context.Background(), func(ctx context.Context) {
		l.poll()
		for Sleep(ctx, leaderPollInterval) {
			l.poll()
		}
	})
	return l
}

// poll polls all nodes concurrently. If several claim to be the leader, it prefers the new one.
//
// A deposed leader may keep its claim until it learns of the new term, as it does behind a
// partition.
func (l *leaderTracker) poll() {
	isLeader := make([]bool, len(l.nodes))
	_ = eachConcurrently(l.nodes, func(m *machine) (err error) { // a failing node is not the leader
		if m.isUp() {
			isLeader[m.ID-1], err = queryNode(l.adapter.Leads, m.Node)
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
	for _, m := range l.nodes {
		m.member.leads.Store(m.ID == leader)
	}
	l.current.Store(int64(leader))
	l.record(leader, isLeader)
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
		Region: singleRegion,
		Store:  world.NodeID(leader),
		From:   l.now(),
		Term:   uint64(len(l.history) + 1), // the real term is unknown
	})
}

// Leader implements nemesis.Leaders. It waits up to leaderTimeout for an election to finish.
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

// singleRegion is the region ID that reports use for the whole system, which is treated as one
// group.
const singleRegion = 1

// AddToReport implements harness.Reporter. It adds the leaders, the logs and the actions.
func (s *System) AddToReport(page *report.Data) {
	if s.leaders != nil {
		page.Ranges = []report.Range{{Region: singleRegion, To: report.Open}}
		page.Leaders = s.leaders.history
	}
	for _, m := range s.nodes {
		page.Logs = append(page.Logs, m.log.Since(0)...)
		m.log.actions.addToReport(page, world.NodeID(m.ID))
	}
}
