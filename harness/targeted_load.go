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
	// changeWindowMin is how long the clients target a change, unless an election of a real server
	// takes longer.
	changeWindowMin = 250 * time.Millisecond
	// backgroundPauseElections bounds the pause of a client between its ordinary operations during
	// the steps, in election times. A simulated region then has time to hibernate.
	backgroundPauseElections = 30
	// The clients follow the first reportsFollowed reports of changes in the fault phase and in
	// each step, and then one in samplingDivisor. Their requests are a load, to which a balancer may
	// react with further changes. Without a bound, the two can keep each other busy, and make a run
	// ten times as expensive.
	reportsFollowed = 128
	samplingDivisor = 8
)

// targetedLoad directs requests of the key-value workload at the regions that change.
type targetedLoad struct {
	env       *environment
	attention *workloads.Attention
	// parked holds the clients of a simulated world that sleep until there is something to do.
	parked []world.Proc
	// reports counts the reports of changes since the latest step began.
	reports atomic.Int64
}

// newTargetedLoad returns a load that targets no keys yet. The system must have started.
func newTargetedLoad(env *environment) *targetedLoad {
	tl := &targetedLoad{env: env, attention: &workloads.Attention{Span: changeWindow(env.target)}}
	if env.sim != nil {
		tl.attention.Sleep = tl.park
		tl.attention.Wake = tl.wake
	}
	return tl
}

// attentionFor returns workloads.Ctx.Attention for the clients of a workload. tl may be nil.
func (tl *targetedLoad) attentionFor(load workloads.Workload) *workloads.Attention {
	if tl == nil || !load.IsKeyValue() {
		return nil
	}
	return tl.attention
}

// changeWindow returns how long before and after a change of the target a request counts as close to it.
func changeWindow(t target.Target) time.Duration {
	return max(changeWindowMin, target.TraitsOf(t).Election/2)
}

// park implements workloads.Attention.Sleep.
func (tl *targetedLoad) park(p world.Proc, d time.Duration) {
	tl.parked = append(tl.parked, p)
	tl.env.sim.Park(d)
	tl.parked = slices.DeleteFunc(tl.parked, func(other world.Proc) bool { return other == p })
}

// wake implements workloads.Attention.Wake.
func (tl *targetedLoad) wake() {
	for _, p := range tl.parked {
		tl.env.sim.Wake(p)
	}
}

// scopeOf returns the keys and the nodes that a change concerns.
func scopeOf(c target.Change) workloads.Spot {
	return workloads.Spot{Keys: c.Keys, Holds: c.Holds, Nodes: c.Nodes}
}

// aimAt makes the clients use the keys of a change.
func (tl *targetedLoad) aimAt(c target.Change) {
	if c.Kind != world.Activity {
		tl.attention.Attract(tl.env.Now(), scopeOf(c), c.Done)
	}
}

// follow is like aimAt for a change that the system has reported. If there are many, most get only one
// read.
func (tl *targetedLoad) follow(c target.Change) {
	if c.Kind == world.Activity {
		return
	}
	if isFollowed(tl.reports.Add(1)) {
		tl.aimAt(c)
	} else {
		tl.attention.Sample(tl.env.Now(), scopeOf(c))
	}
}

// isFollowed reports whether the clients target the n-th report of a step, counting from 1.
func isFollowed(n int64) bool { return n <= reportsFollowed || n%samplingDivisor == 0 }

// beginStep makes the clients follow all changes again. tl may be nil.
func (tl *targetedLoad) beginStep() {
	if tl != nil {
		tl.reports.Store(0)
	}
}
