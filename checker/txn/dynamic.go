package txn

import "slices"

// arc is an edge with what it is about. key is none where that can be seen from its ends.
type arc struct {
	from, to int32
	key      int32
	// rw says that the first read what the second replaced; otherwise both wrote.
	rw bool
}

// dynamic is a graph to which edges are added, and taken away again from the last one back, while its nodes are kept in
// an order that all edges follow.
type dynamic struct {
	*graph
	order, place []int32
	// added are the edges beside those of the graph; last is the last of them that begins at each node, from 1.
	added []addedEdge
	last  []int32
	// seen marks, with the number of the search, what a search came to, and via and by how: the node before, and the
	// added edge, from 1, that led there.
	seen, via, by []int32
	searches      int32
	queue         []int32
	steps         int
}

// addedEdge is an edge that a search for an order put there.
type addedEdge struct {
	arc
	// before is the one before it in the list of those that begin at the same node.
	before int32
	// guess says that it could have been other instead; otherwise it follows from those in why, which are numbers in
	// added.
	guess bool
	other arc
	why   []int32
	// near are the transactions on the ways that it follows from.
	near []int32
}

func newDynamic(g *graph, order []int32) *dynamic {
	d := &dynamic{graph: g, order: order, place: make([]int32, g.nodes), last: make([]int32, g.nodes),
		seen: make([]int32, g.nodes), via: make([]int32, g.nodes), by: make([]int32, g.nodes)}
	for i, v := range order {
		d.place[v] = int32(i)
	}
	return d
}

// reaches looks for a shortest way from one node to another. If there is none, seen marks all that can be reached from
// the first and stands in front of the second.
func (d *dynamic) reaches(from, to int32) bool {
	d.searches++
	end := d.place[to]
	if d.place[from] > end {
		return false
	}
	d.seen[from], d.via[from], d.by[from] = d.searches, none, 0
	d.queue = append(d.queue[:0], from)
	for i := 0; i < len(d.queue) && d.seen[to] != d.searches; i++ {
		v := d.queue[i]
		for _, w := range d.next(v) {
			d.visit(v, w, 0, end)
		}
		for e := d.last[v]; e != 0; e = d.added[e-1].before {
			d.visit(v, d.added[e-1].to, e, end)
		}
	}
	return d.seen[to] == d.searches
}

func (d *dynamic) visit(v, w, by, end int32) {
	d.steps++
	if d.place[w] <= end && d.seen[w] != d.searches {
		d.seen[w], d.via[w], d.by[w] = d.searches, v, by
		d.queue = append(d.queue, w)
	}
}

// way is the one that reaches has just found, which added edges are on it, and which transactions.
func (d *dynamic) way(to int32) (arcs []arc, added, txns []int32) {
	for v := to; ; v = d.via[v] {
		if t := d.txnOf(v); t != none {
			txns = append(txns, t)
		}
		if d.via[v] == none {
			break
		}
		if e := d.by[v]; e != 0 {
			arcs = append(arcs, d.added[e-1].arc)
			added = append(added, e-1)
		} else {
			arcs = append(arcs, arc{from: d.via[v], to: v, key: none})
		}
	}
	slices.Reverse(arcs)
	return arcs, added, txns
}

// put adds an edge that closes no cycle. What must now come after its beginning moves behind that; rewind is told
// first from which place on the order changes.
func (d *dynamic) put(e addedEdge, rewind func(place int32)) {
	if first, last := d.place[e.to], d.place[e.from]; first < last {
		d.reaches(e.to, e.from)
		rewind(first)
		at, later := first, d.queue[:0]
		for _, v := range d.order[first : last+1] {
			if d.seen[v] == d.searches {
				later = append(later, v)
				continue
			}
			d.order[at], d.place[v] = v, at
			at++
		}
		for _, v := range later {
			d.order[at], d.place[v] = v, at
			at++
		}
		d.steps += int(last - first)
	}
	e.before = d.last[e.from]
	d.added = append(d.added, e)
	d.last[e.from] = int32(len(d.added))
}

// takeBack takes away the added edges from the one of that number on.
func (d *dynamic) takeBack(first int32) {
	for i := int32(len(d.added)) - 1; i >= first; i-- {
		d.last[d.added[i].from] = d.added[i].before
	}
	clear(d.added[first:])
	d.added = d.added[:first]
}

// behind is what the given added edges follow from: the guesses among them, in their order, and all transactions on the
// way.
func (d *dynamic) behind(edges, near []int32) (guesses, txns []int32) {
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
		edges = append(edges, d.added[e].why...)
		txns = append(txns, d.added[e].near...)
	}
	slices.Sort(guesses)
	slices.Sort(txns)
	return guesses, slices.Compact(txns)
}
