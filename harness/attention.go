package harness

import (
	"slices"
	"sync/atomic" //tidy:sync a real system reports its changes from any goroutine
	"time"

	"ordeal/nemesis"
	"ordeal/workloads"
	"ordeal/world"
)

const (
	// attentionSpan is how long a change attracts clients, unless an election of a real server takes longer.
	attentionSpan = 250 * time.Millisecond
	// calmPauseElections bounds the pause of a client between its ordinary operations during the steps, in
	// election times. A simulated region then has time to hibernate.
	calmPauseElections = 30
	// The clients follow the first reportsFollowed reports of changes in the fault phase and in each step, and
	// then one in stormDivisor. Their requests are a load, to which a balancer may react with further changes.
	// Without a bound, the two can keep each other busy, and make a run ten times as expensive.
	reportsFollowed = 128
	stormDivisor    = 8
)

// visitors sends the clients of the key-value workload to the regions that change. It implements
// nemesis.Visitors.
type visitors struct {
	env       *environment
	attention *workloads.Attention
	// undirected is Parameters.Undirected. The attention then gets no spots, and only calms the clients.
	undirected bool
	// parked holds the clients of a simulated world that sleep until there is something to do.
	parked []world.Proc
	// reports counts the reports of changes since the latest step began.
	reports atomic.Int64
}

// newVisitors returns visitors without any spot. The system must have started.
func newVisitors(env *environment, undirected bool) *visitors {
	v := &visitors{env: env, attention: &workloads.Attention{Span: spanOf(env.target)}, undirected: undirected}
	if env.sim != nil {
		v.attention.Sleep = v.park
		v.attention.Wake = v.wake
	}
	return v
}

// spanOf returns how long before and after a change of the target a request counts as close to it.
func spanOf(t nemesis.Target) time.Duration {
	if pace, ok := nemesis.As[nemesis.Pace](t); ok {
		return max(attentionSpan, pace.ElectionMax()/2)
	}
	return attentionSpan
}

// park implements workloads.Attention.Sleep.
func (v *visitors) park(p world.Proc, d time.Duration) {
	v.parked = append(v.parked, p)
	v.env.sim.Park(d)
	v.parked = slices.DeleteFunc(v.parked, func(other world.Proc) bool { return other == p })
}

// wake implements workloads.Attention.Wake.
func (v *visitors) wake() {
	for _, p := range v.parked {
		v.env.sim.Wake(p)
	}
}

// spotOf returns the spot of a change.
func spotOf(c nemesis.Change) workloads.Spot {
	return workloads.Spot{Keys: c.Keys, Holds: c.Holds, Nodes: c.Nodes}
}

// Attract implements nemesis.Visitors.
func (v *visitors) Attract(c nemesis.Change) {
	if c.Kind != nemesis.Activity && !v.undirected {
		v.attention.Attract(v.env.Now(), spotOf(c), c.Done)
	}
}

// follow is like Attract for a change that the system has reported. In a storm of changes, it omits most.
func (v *visitors) follow(c nemesis.Change) {
	if c.Kind == nemesis.Activity {
		return
	}
	if n := v.reports.Add(1); n <= reportsFollowed || n%stormDivisor == 0 {
		v.Attract(c)
	}
}

// beginStep makes the clients follow all changes again. v may be nil.
func (v *visitors) beginStep() {
	if v != nil {
		v.reports.Store(0)
	}
}

// Visit implements nemesis.Visitors.
func (v *visitors) Visit(visit nemesis.Visit) (leave func()) {
	if v.undirected {
		return func() {}
	}
	spot := spotOf(visit.Change)
	spot.Patient = visit.Patient
	return v.attention.Visit(v.env.Now(), spot, visit.Pause, visit.ReadOnly)
}
