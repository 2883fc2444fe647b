package machines

import (
	"sync"
	"time"

	"ordeal/nemesis/target"
	"ordeal/world"
)

// goroutinePauses implements target.GoroutinePauses in the harness process. It is safe for concurrent
// use.
type goroutinePauses struct {
	cluster *Cluster

	// mu guards counts.
	mu sync.Mutex
	// counts holds how often each pause has occurred.
	counts map[nodePause]uint64
}

// nodePause is a pause of one node.
type nodePause struct {
	node int
	world.GoroutinePause
}

// newGoroutinePauses returns the pauses of one run, and subscribes them to the simulation.
func newGoroutinePauses(sys *Cluster) *goroutinePauses {
	g := &goroutinePauses{cluster: sys, counts: map[nodePause]uint64{}}
	if host := sys.cfg.Simulation; host != nil {
		host.OnPause(g.onPause)
	}
	return g
}

// PauseGoroutines implements target.GoroutinePauses.
func (g *goroutinePauses) PauseGoroutines(id world.NodeID, p world.GoroutinePause) (stop func() (times uint64)) {
	count := func() uint64 {
		g.mu.Lock()
		defer g.mu.Unlock()
		return g.counts[nodePause{int(id), p}]
	}
	before := count()
	g.cluster.cfg.Simulation.AddPause(int(id), p)
	return func() uint64 {
		g.cluster.cfg.Simulation.RemovePause(int(id), p)
		return count() - before
	}
}

// HoldGoroutine implements target.GoroutinePauses.
func (g *goroutinePauses) HoldGoroutine(nodes []world.NodeID, h target.GoroutineHold) (target.PendingHold, error) {
	caught, end, err := g.cluster.cfg.Simulation.HoldGoroutine(nodes, h, g.cluster.params.Election)
	wait := func(timeout time.Duration) (target.HeldGoroutine, bool) {
		select {
		case held := <-caught:
			return held, true
		case <-time.After(timeout):
			return target.HeldGoroutine{}, false
		}
	}
	announce := func(n world.NodeID) {
		g.cluster.states.observe(g.cluster.node(n), target.GoroutineHeld)
	}
	return target.PendingHold{Wait: wait, Announce: announce, End: end}, err
}

// onPause is called when a goroutine of a node begins a pause. It does not block.
func (g *goroutinePauses) onPause(node int, p world.GoroutinePause) {
	g.mu.Lock()
	g.counts[nodePause{node, p}]++
	g.mu.Unlock()
	g.cluster.states.observe(g.cluster.node(world.NodeID(node)), target.GoroutinePaused)
}
