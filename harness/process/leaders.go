package process

import (
	"context"
	"slices"
	"sync"
	"time"

	"ordeal/world"
)

// leaders knows who leads, because it asks again and again. Faults want an answer at once, and reports want to know who
// led when.
type leaders struct {
	asks  Leads
	nodes []*machine
	now   func() world.Time
	// stop ends the polling.
	stop func()

	mu    sync.Mutex
	spans []Leadership
}

// Leadership says that a node has led since a time; Node 0 says that none was known to.
type Leadership struct {
	Node  int
	Since world.Time
}

// leadersEvery is how often nodes are asked whether they lead.
const leadersEvery = 200 * time.Millisecond

// leaderMax is how long a fault that goes for the leader waits until there is one.
const leaderMax = time.Second

// watchLeaders returns nil for a system that can't tell.
func watchLeaders(a Adapter, nodes []*machine, now func() world.Time) *leaders {
	asks, ok := a.(Leads)
	if !ok {
		return nil
	}
	l := &leaders{asks: asks, nodes: nodes, now: now}
	l.stop = background(context.Background(), func(ctx context.Context) {
		for l.look(); sleep(ctx, leadersEvery); {
			l.look()
		}
	})
	return l
}

// look asks all nodes at once. Where several believe that they lead, the one that has begun to is right.
func (l *leaders) look() {
	says := make([]bool, len(l.nodes))
	var all sync.WaitGroup
	for i, m := range l.nodes {
		if m.up() {
			all.Go(func() { says[i], _ = askNode(l.asks.Leads, m.Node) }) // a node that fails does not lead
		}
	}
	all.Wait()
	l.mu.Lock()
	defer l.mu.Unlock()
	last, leader := l.leader(), 0
	for i, m := range l.nodes {
		if says[i] && (leader == 0 || m.ID != last) {
			leader = m.ID
		}
	}
	if len(l.spans) == 0 || leader != last {
		l.spans = append(l.spans, Leadership{Node: leader, Since: l.now()})
	}
}

// leader returns the id of the node that leads, 0 if none is known to. The lock is held.
func (l *leaders) leader() int {
	if len(l.spans) == 0 {
		return 0
	}
	return l.spans[len(l.spans)-1].Node
}

func (l *leaders) current() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.leader()
}

// awaited is current, but gives a system that elects a leader a moment to do so.
func (l *leaders) awaited() int {
	for end := time.Now().Add(leaderMax); ; time.Sleep(leadersEvery / 4) {
		if leader := l.current(); leader != 0 || time.Now().After(end) {
			return leader
		}
	}
}

// all returns who has led, by time.
func (l *leaders) all() []Leadership {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.spans)
}
