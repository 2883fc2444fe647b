package harness

import (
	"slices"
	"sync/atomic" //tidy:sync a real system reports its changes from any goroutine
	"time"

	"ordeal/nemesis/target"
	"ordeal/workloads"
	"ordeal/world"
)

const (
	// attentionSpan is how long a change attracts clients, unless an election of a real server
	// takes longer.
	attentionSpan = 250 * time.Millisecond
	// calmPauseElections bounds the pause of a client between its ordinary operations during the
	// steps, in election times. A simulated region then has time to hibernate.
	calmPauseElections = 30
	// The clients follow the first reportsFollowed reports of changes in the fault phase and in
	// each step, and then one in stormDivisor. Their requests are a load, to which a balancer may
	// react with further changes. Without a bound, the two can keep each other busy, and make a run
	// ten times as expensive.
	reportsFollowed = 128
	stormDivisor    = 8
)

// visitors sends the clients of the key-value workload to the regions that change.
type visitors struct {
	env       *environment
	attention *workloads.Attention
	// parked holds the clients of a simulated world that sleep until there is something to do.
	parked []world.Proc
	// reports counts the reports of changes since the latest step began.
	reports atomic.Int64
}

// newVisitors returns visitors without any spot. The system must have started.
func newVisitors(env *environment) *visitors {
	v := &visitors{env: env, attention: &workloads.Attention{Span: spanOf(env.target)}}
	if env.sim != nil {
		v.attention.Sleep = v.park
		v.attention.Wake = v.wake
	}
	return v
}

// attentionFor returns workloads.Ctx.Attention for the clients of a workload. v may be nil.
func (v *visitors) attentionFor(load workloads.Workload) *workloads.Attention {
	if v == nil || !load.IsKeyValue() {
		return nil
	}
	return v.attention
}

// spanOf returns how long before and after a change of the target a request counts as close to it.
func spanOf(t target.Target) time.Duration {
	if election := target.TraitsOf(t).Election; election > 0 {
		return max(attentionSpan, election/2)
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
func spotOf(c target.Change) workloads.Spot {
	return workloads.Spot{Keys: c.Keys, Holds: c.Holds, Nodes: c.Nodes}
}

// attract makes the clients use the keys of a change.
func (v *visitors) attract(c target.Change) {
	if c.Kind != world.Activity {
		v.attention.Attract(v.env.Now(), spotOf(c), c.Done)
	}
}

// follow is like attract for a change that the system has reported. In a storm of changes, most
// get only one read.
func (v *visitors) follow(c target.Change) {
	if c.Kind == world.Activity {
		return
	}
	if isFollowed(v.reports.Add(1)) {
		v.attract(c)
	} else {
		v.attention.Sample(v.env.Now(), spotOf(c))
	}
}

// isFollowed reports whether the n-th report of a step attracts the clients, counting from 1.
func isFollowed(n int64) bool { return n <= reportsFollowed || n%stormDivisor == 0 }

// beginStep makes the clients follow all changes again. v may be nil.
func (v *visitors) beginStep() {
	if v != nil {
		v.reports.Store(0)
	}
}

// followChanges records the changes that the system reports, and sends the clients there.
func (cl *clients) followChanges() {
	feed, ok := target.As[target.ChangeFeed](cl.env.target)
	if !ok {
		return
	}
	cl.visitors = newVisitors(cl.env)
	cl.record.changeLog.since = cl.env.Now()
	feed.WatchChanges(func(c target.Change) {
		cl.record.changeLog.add(cl.env.Now(), c)
		cl.visitors.follow(c)
	})
}

// calm makes the clients leave the regions alone that do not change. election is the system's
// election time. The clients of a real server keep their pace, because they learn of its changes
// late.
func (cl *clients) calm(election time.Duration) {
	cl.calmed = true
	if cl.visitors != nil && !cl.cfg.Wall {
		cl.visitors.attention.Calm(calmPauseElections * election)
	}
}
