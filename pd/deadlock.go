package pd

import (
	"slices"
	"time"

	"ordeal/internal/proto/kvrpcpb"
	"ordeal/internal/proto/ordealpb"
	"ordeal/world"
)

// The leader knows which transactions wait for each other's locks, as stores tell it when a wait begins and ends. It keeps
// that in memory: who still waits when a new member leads tells it again, since no wait is longer than waitMax.

const (
	// waitMax is how long a wait is known. Stores let nobody wait longer for one call.
	waitMax = 2 * time.Second
	// waitsMax is how many waits are known. Beyond it no deadlock is found, and clients wait as long as they want to.
	waitsMax = 1 << 16
)

// waits are the transactions that wait, with what they wait for.
type waits struct {
	of    map[uint64][]wait
	count int
	// swept is when those that are over were last removed.
	swept world.Time
}

type wait struct {
	*kvrpcpb.WaitForEntry
	ends world.Time
}

// waitFor notes a wait, or that one has ended. It answers with the circle that a wait would close instead.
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

// end forgets a wait.
func (w *waits) end(e *kvrpcpb.WaitForEntry) {
	w.keep(e.GetTxn(), func(x wait) bool {
		return x.GetWaitForTxn() != e.GetWaitForTxn() || string(x.GetKey()) != string(e.GetKey())
	})
}

// sweep forgets waits whose end nobody has told.
func (w *waits) sweep(now world.Time) {
	if now.Sub(w.swept) < waitMax {
		return
	}
	w.swept = now
	//tidy:maporder each transaction is looked at by itself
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

// path returns who waits for whom on a way from one transaction to another, or nil.
func (w *waits) path(from, to uint64, now world.Time) []*kvrpcpb.WaitForEntry {
	type step struct {
		txn uint64
		// by is how the search came there, and before is the step in front of that one.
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
