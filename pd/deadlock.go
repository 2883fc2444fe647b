package pd

import (
	"slices"
	"time"

	"ordeal/internal/proto/kvrpcpb"
	"ordeal/internal/proto/ordealpb"
	"ordeal/world"
)

// The PD leader detects deadlocks with a wait-for graph, which stores update when a lock wait
// begins or ends. The graph is not persisted. No wait lasts longer than waitEdgeTTL, so
// transactions that are still blocked soon register again with a new leader.

const (
	// waitMax is the lifetime of a wait-for edge. Stores never block a single call for longer.
	waitMax = 2 * time.Second
	// waitsMax limits the number of wait-for edges. Further waits are not recorded, so their
	// deadlocks are resolved only by client timeouts.
	waitsMax = 1 << 16
)

// waits is the wait-for graph, keyed by the waiting transaction.
type waits struct {
	of    map[uint64][]wait
	count int
	// swept is the time at which expired edges were last removed.
	swept world.Time
}

type wait struct {
	*kvrpcpb.WaitForEntry
	ends world.Time
}

// waitFor adds or removes a wait-for edge. If the new edge would close a cycle, waitFor returns the
// cycle instead of adding the edge.
func (m *Member) waitFor(req *ordealpb.WaitForRequest) *ordealpb.WaitForResponse {
	w, e := &m.waits, req.GetEntry()
	w.sweep(m.now)
	w.end(e)
	if req.GetEnded() {
		return &ordealpb.WaitForResponse{}
	}
	if path := w.path(e.GetWaitForTxn(), e.GetTxn(), m.now); path != nil {
		return &ordealpb.WaitForResponse{Chain: append(path, e)}
	}
	if w.count < waitsMax {
		w.of[e.GetTxn()] = append(w.of[e.GetTxn()], wait{e, m.now.Add(waitMax)})
		w.count++
	}
	return &ordealpb.WaitForResponse{}
}

// end removes a wait-for edge.
func (w *waits) end(e *kvrpcpb.WaitForEntry) {
	w.keep(e.GetTxn(), func(x wait) bool {
		return x.GetWaitForTxn() != e.GetWaitForTxn() || string(x.GetKey()) != string(e.GetKey())
	})
}

// sweep removes expired edges whose end was never reported.
func (w *waits) sweep(now world.Time) {
	if now.Sub(w.swept) < waitMax {
		return
	}
	w.swept = now
	//tidy:maporder each transaction is processed independently
	for txn := range w.of {
		w.keep(txn, func(x wait) bool { return x.ends > now })
	}
}

func (w *waits) keep(txn uint64, stays func(wait) bool) {
	before := len(w.of[txn])
	left := slices.DeleteFunc(w.of[txn], func(x wait) bool { return !stays(x) })
	if w.count -= before - len(left); len(left) > 0 {
		w.of[txn] = left
	} else {
		delete(w.of, txn)
	}
}

// path returns the edges of a path between two transactions, or nil if there is none.
func (w *waits) path(from, to uint64, now world.Time) []*kvrpcpb.WaitForEntry {
	type step struct {
		txn uint64
		// by is the edge that led to txn, and before is the index of the previous step.
		by     *kvrpcpb.WaitForEntry
		before int
	}
	steps, seen := []step{{txn: from}}, map[uint64]bool{from: true}
	for i := 0; i < len(steps); i++ {
		if steps[i].txn == to {
			var path []*kvrpcpb.WaitForEntry
			for ; steps[i].by != nil; i = steps[i].before {
				path = append(path, steps[i].by)
			}
			slices.Reverse(path)
			return path
		}
		for _, x := range w.of[steps[i].txn] {
			if next := x.GetWaitForTxn(); x.ends > now && !seen[next] {
				seen[next] = true
				steps = append(steps, step{next, x.WaitForEntry, i})
			}
		}
	}
	return nil
}
