package process

import (
	"context"
	"slices"
	"sync"
	"time"

	"ordeal/world"
)

// leaderTracker tracks the leader by polling. Faults need the current leader immediately, and reports
// need the history of leaders.
type leaderTracker struct {
	adapter LeaderReporter
	nodes   []*machine
	now     func() world.Time
	// stop ends the polling.
	stop func()

	mu    sync.Mutex
	spans []Leadership
}

// Leadership records that a node has been the leader since a given time. Node 0 means that no
// leader was known.
type Leadership struct {
	Node  int
	Since world.Time
}

// leaderPollInterval is the interval for polling the nodes for leadership.
const leaderPollInterval = 200 * time.Millisecond

// leaderTimeout is how long a fault that targets the leader waits for one.
const leaderTimeout = time.Second

// watchLeaders starts polling. It returns nil if the adapter does not implement Leads.
func watchLeaders(a Adapter, nodes []*machine, now func() world.Time) *leaderTracker {
	reporter, ok := As[LeaderReporter](a)
	if !ok {
		return nil
	}
	l := &leaderTracker{adapter: reporter, nodes: nodes, now: now}
	l.stop = startBackground(context.Background(), func(ctx context.Context) {
		for l.poll(); sleep(ctx, leaderPollInterval); {
			l.poll()
		}
	})
	return l
}

// poll polls all nodes concurrently. If several claim to be the leader, it prefers the new one.
func (l *leaderTracker) poll() {
	isLeader := make([]bool, len(l.nodes))
	var all sync.WaitGroup
	for i, m := range l.nodes {
		if m.isUp() {
			// a failing node is not the leader
			all.Go(func() { isLeader[i], _ = queryNode(l.adapter.Leads, m.Node) })
		}
	}
	all.Wait()
	l.mu.Lock()
	defer l.mu.Unlock()
	last, leader := l.leader(), 0
	for i, m := range l.nodes {
		if isLeader[i] && (leader == 0 || m.ID != last) {
			leader = m.ID
		}
	}
	if len(l.spans) == 0 || leader != last {
		l.spans = append(l.spans, Leadership{Node: leader, Since: l.now()})
	}
}

// leader returns the ID of the leader, or 0 if none is known. l.mu must be held.
func (l *leaderTracker) leader() int {
	if len(l.spans) == 0 {
		return 0
	}
	return l.spans[len(l.spans)-1].Node
}

func (l *leaderTracker) current() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.leader()
}

// await is like current but waits up to leaderTimeout for an election to finish.
func (l *leaderTracker) await() int {
	for end := time.Now().Add(leaderTimeout); ; time.Sleep(leaderPollInterval / 4) {
		if leader := l.current(); leader != 0 || time.Now().After(end) {
			return leader
		}
	}
}

// all returns the history of leaders in time order.
func (l *leaderTracker) all() []Leadership {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.spans)
}
