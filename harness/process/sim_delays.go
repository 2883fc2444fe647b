package process

import (
	"slices"
	"sync"
	"time"

	"ordeal/harness"
	"ordeal/harness/simproc"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/world"
)

// goroutinePauses implements nemesis.GoroutinePauses in the harness process. It is safe for concurrent
// use.
type goroutinePauses struct {
	sys *System

	// mu guards the fields below.
	mu sync.Mutex
	// active holds the pauses that are in effect on any node.
	active []nemesis.GoroutinePause
	// counts holds how often each of them has occurred.
	counts map[nemesis.GoroutinePause]uint64
}

// newGoroutinePauses returns the pauses of one run, and subscribes them to the simulation.
func newGoroutinePauses(sys *System) *goroutinePauses {
	g := &goroutinePauses{sys: sys, counts: map[nemesis.GoroutinePause]uint64{}}
	if host := sys.cfg.simulation; host != nil {
		host.mu.Lock()
		defer host.mu.Unlock()
		host.onPause = g.onPause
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
	_, _ = g.sys.cfg.simulation.call(request{Do: doAddPause, Node: int(id), Pause: p}) // cannot fail
}

// EndGoroutinePause implements nemesis.GoroutinePauses.
func (g *goroutinePauses) EndGoroutinePause(p nemesis.GoroutinePause) (times uint64) {
	_, _ = g.sys.cfg.simulation.call(request{Do: doRemovePause, Pause: p}) // cannot fail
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
	g.sys.states.observe(g.sys.node(world.NodeID(node)), nemesis.GoroutinePaused, "" /* kind */)
}

// addPause performs doAddPause.
func (h *simulationHost) addPause(node int, p nemesis.GoroutinePause) {
	h.chosenPauses[node] = append(h.chosenPauses[node], p)
	h.node(node).SetPauses(h.chosenPauses[node])
}

// removePause performs doRemovePause.
func (h *simulationHost) removePause(p nemesis.GoroutinePause) {
	for i, n := range h.nodes {
		if pauses := h.chosenPauses[i+1]; slices.Contains(pauses, p) {
			h.chosenPauses[i+1] = xslices.Filter(pauses, func(other nemesis.GoroutinePause) bool { return other != p })
			n.SetPauses(h.chosenPauses[i+1])
		}
	}
}

// nodeDelay is a delay on a node.
type nodeDelay struct {
	simproc.Delay
	node int
}

// noteDelay keeps a delay if the run is observed, and reports a chosen pause to the harness process.
func (h *simulationHost) noteDelay(node int, d simproc.Delay) {
	if h.observes && !d.Chosen {
		if len(h.delays) == harness.MomentsObservedMax {
			h.delays = slices.Delete(h.delays, 0, len(h.delays)/2)
		}
		h.delays = append(h.delays, nodeDelay{Delay: d, node: node})
	}
	if !d.Chosen {
		return
	}
	stack := d.Stack()
	for _, p := range h.chosenPauses[node] {
		if p.Point == d.Point && p.Length == d.Length && p.Function == stack[0] &&
			(p.Caller == "" || slices.Contains(stack, p.Caller)) {
			h.send(response{Node: node, Paused: &p})
			return
		}
	}
}

// momentsOf converts delays to moments. origin is the start of the run's clock on that of the world.
//
// A helper that syncs a file or takes a lock serves many activities, so its name alone would not tell
// which of them was delayed. The caller of a site is therefore the function on the stack that has been
// seen least often, if that is rarer than the innermost one.
func momentsOf(delays []nodeDelay, origin time.Duration) (moments []harness.Moment) {
	seen := map[string]int{}
	for _, d := range delays {
		for _, function := range sortedSet(d.Stack()) {
			seen[function]++
		}
	}
	for _, d := range delays {
		stack := d.Stack()
		if len(stack) == 0 {
			continue
		}
		site := nemesis.Site{Function: stack[0]}
		if rarest := slices.MinFunc(stack, func(a, b string) int { return seen[a] - seen[b] }); rarest != stack[0] {
			site.Caller = rarest
		}
		moments = append(moments, harness.Moment{
			At:     world.Time(d.At - origin),
			Node:   world.NodeID(d.node),
			Site:   site,
			Point:  d.Point,
			Length: d.Length,
		})
	}
	return moments
}
