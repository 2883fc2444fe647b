package txn

import (
	"slices"

	"ordeal/internal/xslices"
)

// arc is an edge between nodes, labeled with a key. key is none if it can be derived from the
// endpoints.
type arc struct {
	// from is a node of the graph, unlike the ends of an edge, which are transactions.
	from int32
	// to is the node that must follow it.
	to  int32
	key int32
	// rw marks an anti-dependency. Otherwise both transactions wrote the key.
	rw bool
}

// dynamic is a graph that maintains a topological order while edges are added, and removed in
// reverse order.
type dynamic struct {
	*graph
	// order is the current topological order.
	order []int32
	// nodeIndex holds the position of each node in order.
	nodeIndex []int32
	// added holds the edges added to the base graph.
	added []addedEdge
	// last holds the 1-based index of the latest added edge from each node, or 0.
	last []int32
	// seen holds, for each node, the number of the last search that reached it.
	seen []int32
	// parent holds the predecessor of each node in that search.
	parent []int32
	// edgeIndex holds the 1-based index of the added edge that led to each node, or 0 for an edge
	// of the base graph.
	edgeIndex []int32
	// searches is the number of the current search.
	searches int32
	// queue is the buffer of that search, which is breadth-first.
	queue []int32
	// steps is the work so far: the edges followed and the nodes moved.
	steps int
}

// addedEdge is an edge that the search added.
type addedEdge struct {
	arc
	// prev is the 1-based index of the previous added edge from the same node, or 0.
	prev int32
	// guess is set if the search chose this edge freely.
	guess bool
	// other is the alternative to a guess.
	other arc
	// causes holds the edges that imply this one unless it is a guess, as indexes into
	// dynamic.added.
	causes []int32
	// txns holds the transactions on the paths that imply the edge.
	txns []int32
}

// newDynamic returns g without added edges. order must be a complete topological order of g.
// insertEdge changes it in place.
func newDynamic(g *graph, order []int32) *dynamic {
	d := &dynamic{
		graph:     g,
		order:     order,
		nodeIndex: make([]int32, g.nodes),
		last:      make([]int32, g.nodes),
		seen:      make([]int32, g.nodes),
		parent:    make([]int32, g.nodes),
		edgeIndex: make([]int32, g.nodes),
	}
	for i, v := range order {
		d.nodeIndex[v] = int32(i)
	}
	return d
}

// reaches reports whether there is a path from the first node to the second, and records a shortest
// such path. If there is no path, d.seen marks the nodes that are reachable from the first node and
// precede the second node in the topological order.
func (d *dynamic) reaches(from, to int32) bool {
	d.searches++
	end := d.nodeIndex[to]
	if d.nodeIndex[from] > end {
		return false
	}
	d.seen[from] = d.searches
	d.parent[from] = none
	d.edgeIndex[from] = 0
	d.queue = append(d.queue[:0], from)
	for i := 0; i < len(d.queue) && d.seen[to] != d.searches; i++ {
		v := d.queue[i]
		for _, w := range d.successors(v) {
			d.visit(v, w, 0, end)
		}
		for e := d.last[v]; e != 0; e = d.added[e-1].prev {
			d.visit(v, d.added[e-1].to, e, end)
		}
	}
	return d.seen[to] == d.searches
}

// visit follows the edge from v to w, unless w has been seen or lies after the position end.
// edgeIndex is as in dynamic.edgeIndex.
func (d *dynamic) visit(v, w, edgeIndex, end int32) {
	d.steps++
	if d.nodeIndex[w] <= end && d.seen[w] != d.searches {
		d.seen[w] = d.searches
		d.parent[w] = v
		d.edgeIndex[w] = edgeIndex
		d.queue = append(d.queue, w)
	}
}

// path returns the path that reaches has just found, with the added edges and the transactions on
// it.
func (d *dynamic) path(to int32) (arcs []arc, added, txns []int32) {
	for v := to; ; v = d.parent[v] {
		if t := d.txnOf(v); t != none {
			txns = append(txns, t)
		}
		if d.parent[v] == none {
			break
		}
		if e := d.edgeIndex[v]; e != 0 {
			arcs = append(arcs, d.added[e-1].arc)
			added = append(added, e-1)
		} else {
			arcs = append(arcs, arc{from: d.parent[v], to: v, key: none})
		}
	}
	slices.Reverse(arcs)
	return arcs, added, txns
}

// insertEdge adds an edge, which must not close a cycle, and repairs the order by moving the
// affected nodes after its source. It first calls rewind with the earliest position that changes.
func (d *dynamic) insertEdge(e addedEdge, rewind func(position int32)) {
	// Only the nodes between the two ends can be out of order. Those that e.to reaches move after
	// the others, and both groups keep their relative order.
	first, last := d.nodeIndex[e.to], d.nodeIndex[e.from]
	if first < last {
		d.reaches(e.to, e.from)
		rewind(first)
		affected := d.order[first : last+1]
		moves := func(v int32) bool { return d.seen[v] == d.searches }
		later := xslices.Filter(affected, moves)
		staying := slices.DeleteFunc(affected, moves)
		copy(affected[len(staying):], later)
		for i, v := range affected {
			d.nodeIndex[v] = first + int32(i)
		}
		d.steps += int(last - first)
	}
	e.prev = d.last[e.from]
	d.added = append(d.added, e)
	d.last[e.from] = int32(len(d.added))
}

// removeFrom removes the added edges at index first and later.
func (d *dynamic) removeFrom(first int32) {
	for i := int32(len(d.added)) - 1; i >= first; i-- {
		d.last[d.added[i].from] = d.added[i].prev
	}
	clear(d.added[first:])
	d.added = d.added[:first]
}

// causes returns the transitive causes of the given added edges: the guesses among them, in order,
// and all transactions involved.
func (d *dynamic) causes(edges, near []int32) (guesses, txns []int32) {
	known := map[int32]bool{}
	txns = near
	for len(edges) > 0 {
		e := edges[len(edges)-1]
		edges = edges[:len(edges)-1]
		if known[e] {
			continue
		}
		known[e] = true
		if d.added[e].guess {
			guesses = append(guesses, e)
		}
		edges = append(edges, d.added[e].causes...)
		txns = append(txns, d.added[e].txns...)
	}
	slices.Sort(guesses)
	slices.Sort(txns)
	return guesses, slices.Compact(txns)
}
