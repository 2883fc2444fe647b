package machines

import (
	"slices"
	"sync"

	"ordeal/nemesis"
	"ordeal/world"
)

// goroutinePauses implements nemesis.GoroutinePauses in the harness process. It is safe for concurrent
// use.
type goroutinePauses struct {
	cluster *Cluster

	// mu guards the fields below.
	mu sync.Mutex
	// active holds the pauses that are in effect on any node.
	active []nemesis.GoroutinePause
	// counts holds how often each of them has occurred.
	counts map[nemesis.GoroutinePause]uint64
}

// newGoroutinePauses returns the pauses of one run, and subscribes them to the simulation.
func newGoroutinePauses(sys *Cluster) *goroutinePauses {
	g := &goroutinePauses{cluster: sys, counts: map[nemesis.GoroutinePause]uint64{}}
	if host := sys.cfg.Simulation; host != nil {
		host.OnPause(g.onPause)
	}
	return g
}

// PauseGoroutines implements nemesis.GoroutinePauses.
func (g *goroutinePauses) PauseGoroutines(id world.NodeID, p nemesis.GoroutinePause) {
	g.mu.Lock()
	if !slices.Contains(g.active, p) {
		g.active = append(g.active, p)
	}
	g.mu.Unlock()
	g.cluster.cfg.Simulation.AddPause(int(id), p)
}

// EndGoroutinePause implements nemesis.GoroutinePauses.
func (g *goroutinePauses) EndGoroutinePause(p nemesis.GoroutinePause) (times uint64) {
	g.cluster.cfg.Simulation.RemovePause(p)
	g.mu.Lock()
	defer g.mu.Unlock()
	g.active = slices.DeleteFunc(g.active, func(other nemesis.GoroutinePause) bool { return other == p })
	times = g.counts[p]
	delete(g.counts, p)
	return times
}

// EndGoroutinePauses implements nemesis.GoroutinePauses.
func (g *goroutinePauses) EndGoroutinePauses() {
	g.mu.Lock()
	active := slices.Clone(g.active)
	g.mu.Unlock()
	for _, p := range active {
		g.EndGoroutinePause(p)
	}
}

// onPause is called when a goroutine of a node begins a pause. It does not block.
func (g *goroutinePauses) onPause(node int, p nemesis.GoroutinePause) {
	g.mu.Lock()
	g.counts[p]++
	g.mu.Unlock()
	g.cluster.states.observe(g.cluster.node(world.NodeID(node)), nemesis.GoroutinePaused, "" /* kind */)
}
