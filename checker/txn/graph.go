package txn

import "ordeal/internal/heap"

// graph is a dependency graph, with an edge from each node to those that must follow it. The first
// nodes are the transactions or, at snapshot levels, their begins and commits. They are followed by
// auxiliary nodes that reduce the number of edges: time nodes, and nodes between readers and
// writers.
type graph struct {
	// txns is the number of transactions, including those that did not commit.
	txns int32
	// splitNodes reports that each transaction has two nodes.
	splitNodes bool
	// nodes is the number of nodes of all kinds.
	nodes int32
	// firstTimeNode is the first time node. All later nodes are time nodes too.
	firstTimeNode int32
	// from holds the source of each edge until finalize.
	from []int32
	// to holds the target of each edge until finalize.
	to []int32
	// out holds the edge targets grouped by source, after finalize.
	out []int32
	// head delimits them: the successors of node v are out[head[v]:head[v+1]].
	head []int32
}

// newGraph returns a graph without edges. If splitNodes is set, each transaction has two nodes.
// size is the expected number of edges.
func newGraph(txns int, splitNodes bool, size int) *graph {
	g := &graph{
		txns:       int32(txns),
		splitNodes: splitNodes,
		nodes:      int32(txns),
		from:       make([]int32, 0, size),
		to:         make([]int32, 0, size),
	}
	if splitNodes {
		g.nodes *= 2
	}
	return g
}

// begin returns the node at which a transaction reads.
func (g *graph) begin(t int32) int32 { return t }

// commit returns the node at which a transaction writes.
func (g *graph) commit(t int32) int32 {
	if g.splitNodes {
		return g.txns + t
	}
	return t
}

// txnOf returns the transaction of a node, or none.
func (g *graph) txnOf(v int32) int32 {
	switch {
	case v < g.txns:
		return v
	case g.splitNodes && v < 2*g.txns:
		return v - g.txns
	}
	return none
}

// addNode adds an auxiliary node.
func (g *graph) addNode() int32 {
	g.nodes++
	return g.nodes - 1
}

// add adds an edge. It ignores an edge from a node to itself, such as a read of a transaction's own
// write.
func (g *graph) add(from, to int32) {
	if from != to {
		g.from = append(g.from, from)
		g.to = append(g.to, to)
	}
}

// finalize groups the edges by source. No edge may be added afterward.
func (g *graph) finalize() {
	// This is a counting sort. The counts are offset by two, so that head[v+1] first serves as the
	// insertion point for the edges of v, and ends up at the start of the edges of v+1.
	g.head = make([]int32, g.nodes+2)
	for _, v := range g.from {
		g.head[v+2]++
	}
	for v := int32(2); v < g.nodes+2; v++ {
		g.head[v] += g.head[v-1]
	}
	g.out = make([]int32, len(g.from))
	for i, v := range g.from {
		g.out[g.head[v+1]] = g.to[i]
		g.head[v+1]++
	}
	g.head = g.head[:g.nodes+1]
	g.from = nil
	g.to = nil
}

// successors returns the targets of the edges from v. It requires finalize. The caller must not
// modify the result.
func (g *graph) successors(v int32) []int32 { return g.out[g.head[v]:g.head[v+1]] }

// topologicalOrder returns a topological order. It omits the nodes in or reachable from a cycle, so
// the graph has a cycle if and only if the order is shorter than nodes. If rank is not nil, the
// ready node with the lowest rank comes first.
func (g *graph) topologicalOrder(rank []int32) []int32 {
	// This is Kahn's algorithm. before counts the predecessors of each node that are not in the
	// order yet.
	before := make([]int32, g.nodes)
	for _, v := range g.out {
		before[v]++
	}

	order := make([]int32, 0, g.nodes)
	var ready heap.Heap[int32, int32]
	release := func(v int32) {
		if rank == nil {
			order = append(order, v)
		} else {
			ready.Push(rank[v], uint64(v), v)
		}
	}

	for v, n := range before {
		if n == 0 {
			release(int32(v))
		}
	}

	for i := 0; i < len(order) || len(ready) > 0; i++ {
		if rank != nil {
			order = append(order, ready.Pop())
		}
		for _, w := range g.successors(order[i]) {
			before[w]--
			if before[w] == 0 {
				release(w)
			}
		}
	}
	return order
}
