package pd

import (
	"slices"
	"time"

	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/world"
)

// The PD leader detects deadlocks with a wait-for graph, which stores update when a lock wait
// begins or ends. The graph is not persisted. No wait lasts longer than waitEdgeTTL, so
// transactions that are still blocked soon register again with a new leader.

const (
	// waitEdgeTTL is the lifetime of a wait-for edge. Stores never block a single call for longer.
	waitEdgeTTL = 2 * time.Second
	// waitEdgesMax limits the number of wait-for edges. Further waits are not recorded, so their
	// deadlocks are resolved only by client timeouts.
	waitEdgesMax = 1 << 16
)

// waitForGraph is the wait-for graph, keyed by the waiting transaction.
type waitForGraph struct {
	edges map[uint64][]waitEdge
	// count is the total number of edges, which waitEdgesMax limits.
	count int
	// lastSweep is the time at which expired edges were last removed.
	lastSweep world.Time
}

// waitEdge records that one transaction waits for another's lock on a key.
type waitEdge struct {
	*kvrpcpb.WaitForEntry
	expiresAt world.Time
}

// waitFor adds or removes a wait-for edge. If the new edge would close a cycle, waitFor returns the
// cycle instead of adding the edge.
func (m *Member) waitFor(req *ordealpb.WaitForRequest) *ordealpb.WaitForResponse {
	w := &m.waits
	e := req.GetEntry()
	w.sweep(m.now)
	w.removeEdge(e)
	if req.GetEnded() {
		return &ordealpb.WaitForResponse{}
	}

	// The edge closes a cycle if the lock's holder already waits, transitively, for the waiter.
	if path := w.findPath(e.GetWaitForTxn(), e.GetTxn(), m.now); path != nil {
		return &ordealpb.WaitForResponse{Chain: append(path, e)}
	}
	if w.count < waitEdgesMax {
		edge := waitEdge{WaitForEntry: e, expiresAt: m.now.Add(waitEdgeTTL)}
		w.edges[e.GetTxn()] = append(w.edges[e.GetTxn()], edge)
		w.count++
	}
	return &ordealpb.WaitForResponse{}
}

// removeEdge removes the edge with the waiter, the holder and the key of e, if there is one.
func (w *waitForGraph) removeEdge(e *kvrpcpb.WaitForEntry) {
	w.filterEdges(e.GetTxn(), func(x waitEdge) bool {
		return x.GetWaitForTxn() != e.GetWaitForTxn() || string(x.GetKey()) != string(e.GetKey())
	})
}

// sweep removes expired edges whose end was never reported.
func (w *waitForGraph) sweep(now world.Time) {
	if now.Sub(w.lastSweep) < waitEdgeTTL {
		return
	}
	w.lastSweep = now
	//tidy:maporder each transaction is processed independently
	for txn := range w.edges {
		w.filterEdges(txn, func(x waitEdge) bool { return x.expiresAt > now })
	}
}

// filterEdges keeps only those edges of a waiting transaction for which keep returns true.
func (w *waitForGraph) filterEdges(txn uint64, keep func(waitEdge) bool) {
	before := len(w.edges[txn])
	left := slices.DeleteFunc(w.edges[txn], func(x waitEdge) bool { return !keep(x) })
	w.count -= before - len(left)
	if len(left) > 0 {
		w.edges[txn] = left
	} else {
		delete(w.edges, txn)
	}
}

// findPath returns the edges of a path between two transactions, or nil if there is none.
func (w *waitForGraph) findPath(from, to uint64, now world.Time) []*kvrpcpb.WaitForEntry {
	type visit struct {
		txn uint64
		// edge is the edge that led to this transaction, or nil for the first visit.
		edge *kvrpcpb.WaitForEntry
		// parent is the index of the visit at the other end of that edge.
		parent int
	}
	// Search breadth-first, so that the path is a shortest one.
	queue := []visit{{txn: from}}
	seen := map[uint64]bool{from: true}
	for i := 0; i < len(queue); i++ {
		if queue[i].txn == to {
			var path []*kvrpcpb.WaitForEntry
			for v := queue[i]; v.edge != nil; v = queue[v.parent] {
				path = append(path, v.edge)
			}
			slices.Reverse(path)
			return path
		}
		for _, e := range w.edges[queue[i].txn] {
			if next := e.GetWaitForTxn(); e.expiresAt > now && !seen[next] {
				seen[next] = true
				queue = append(queue, visit{txn: next, edge: e.WaitForEntry, parent: i})
			}
		}
	}
	return nil
}
