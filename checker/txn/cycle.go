package txn

import (
	"math"
	"slices"
)

// Any cycle proves a violation, but a reader can follow only a short one. A topological sort has
// already shown that there is a cycle, and has ruled out the nodes that precede all cycles. This
// file searches the other nodes for the cycle with the fewest transactions, within a bounded
// effort.

// cycleSteps bounds the search for a shorter cycle. The first cycle is found regardless of the
// bound.
const cycleSteps = 20_000_000

// findCycle returns the nodes of a short cycle in a graph whose topological order is incomplete.
// order is that incomplete order. The result is the shortest cycle that was found within
// cycleSteps, except that a level with real time prefers a cycle from realTimeCycle.
func (an *analysis) findCycle(g *graph, order []int32, l Level) []int32 {
	// left marks the nodes that the topological sort could not order. Each lies on a cycle or after
	// one.
	left := slices.Repeat([]bool{true}, int(g.nodes))
	for _, v := range order {
		left[v] = false
	}
	if l.RealTime() {
		if c := an.realTimeCycle(g, left); c != nil {
			return c
		}
	}

	// Every remaining node has a remaining predecessor, so following predecessors leads to a cycle.
	// The first search starts there and succeeds; the others can only find a shorter cycle.
	starts := []int32{none}
	before := make([]int32, g.nodes)
	for v := range g.nodes {
		if left[v] {
			starts = append(starts, v)
			for _, w := range g.successors(v) {
				before[w] = v
			}
		}
	}

	// Going back as many steps as there are nodes ends on a cycle.
	starts[0] = starts[1]
	for n := 1; n < len(starts) || g.txnOf(starts[0]) == none; n++ {
		starts[0] = before[starts[0]]
	}

	w := cycleFinder{
		graph:  g,
		parent: make([]int32, g.nodes),
		seen:   make([]int32, g.nodes),
		length: make([]int32, g.nodes),
	}

	var best []int32
	limit := int32(math.MaxInt32)
	for i, v := range starts {
		// No cycle has fewer than two transactions.
		goodEnough := best != nil && (limit <= 2 || w.steps > cycleSteps)
		if g.txnOf(v) == none || goodEnough {
			continue
		}
		c, length := w.shortestCycleThrough(v, int32(i)+1, limit)
		if c != nil {
			best = c
			limit = length
			if i == 0 {
				limit++ // prefer an equally short cycle that starts at an earlier transaction
			}
		}
	}
	return best
}

// realTimeCycle returns a cycle for the first transaction that must precede one that ended before
// it began, or nil. One time node represents the whole path between the two.
//
// left marks the nodes that can be on a cycle. Only direct dependencies, and those through one
// auxiliary node, are considered.
func (an *analysis) realTimeCycle(g *graph, left []bool) []int32 {
	steps := 0
	for _, t := range an.begins {
		for _, v := range []int32{g.begin(t), g.commit(t)} {
			if !left[v] {
				continue
			}
			for _, w := range g.successors(v) {
				if u := g.txnOf(w); u != none && an.endedBefore(u, t) {
					return []int32{v, w, g.firstTimeNode}
				}
				if g.txnOf(w) != none || w >= g.firstTimeNode || steps > cycleSteps {
					continue
				}
				for _, x := range g.successors(w) {
					steps++
					if an.endedBefore(g.txnOf(x), t) {
						return []int32{v, w, x, g.firstTimeNode}
					}
				}
			}
		}
	}
	return nil
}

// endedBefore reports whether a ended before b began.
func (an *analysis) endedBefore(a, b int32) bool {
	return an.returnTime(a) < an.h.Txns[b].Invoke
}

// cycleFinder searches for cycles through one node.
type cycleFinder struct {
	*graph
	// seen holds, for each node, the stamp of the last walk that reached it. Stamps save clearing
	// the slices between walks.
	seen []int32
	// parent holds the predecessor of each node in that walk.
	parent []int32
	// length holds the distance of each node from the start, in transactions.
	length []int32
	// steps counts the edges that all walks have followed.
	steps int
}

// shortestCycleThrough returns the cycle through start with the fewest transactions, if it has
// fewer than limit. It also returns their number, or nil and 0 if there is no such cycle. stamp
// must be nonzero and differ from that of every earlier walk.
func (w *cycleFinder) shortestCycleThrough(start, stamp, limit int32) ([]int32, int32) {
	// This is a breadth-first search with edge weights of 0 and 1. now holds the nodes at the
	// current distance, and later holds those at the next.
	now := []int32{start}
	var later []int32
	w.seen[start] = stamp
	w.parent[start] = none
	w.length[start] = 0
	for length := int32(1); len(now) > 0 && length < limit; length++ {
		for len(now) > 0 {
			v := now[len(now)-1]
			now = now[:len(now)-1]
			for _, x := range w.successors(v) {
				w.steps++
				if x == start {
					return w.pathTo(v), length
				}
				// Only a node of another transaction adds to the length.
				u := w.txnOf(x)
				far := length
				if u == none || u == w.txnOf(v) {
					far--
				}
				if w.seen[x] == stamp && w.length[x] <= far {
					continue
				}
				w.seen[x] = stamp
				w.parent[x] = v
				w.length[x] = far
				if far < length {
					now = append(now, x)
				} else {
					later = append(later, x)
				}
			}
		}
		now, later = later, now
	}
	return nil, 0
}

// pathTo returns the path from the start to v.
func (w *cycleFinder) pathTo(v int32) []int32 {
	var path []int32
	for ; v != none; v = w.parent[v] {
		path = append(path, v)
	}
	slices.Reverse(path)
	return path
}
