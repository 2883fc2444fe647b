package invariants

import (
	"fmt"

	"ordeal/checker"
	"ordeal/world"
	"ordeal/world/heap"
)

var checkLogOrder = property("stale read (by log order)",
	"An answer is no older, by its place in the region's log, than what had been reached before it was asked for.")

// logOrder finds stale answers by their log positions. Each answer says at which index of its region's log it was
// served. An answer must not be older than any that a client had before the operation was invoked, so its index must
// not be lower; that of a write, which is an entry of its own, must be higher. This finds a stale read even if its
// value is right, since nobody has written the key meanwhile.
//
// A region that was merged into another one ends at the index at which it was frozen: no answer may come from there
// on.
//
// An answer without a position, such as one that was put together from several regions, is not checked. A wrong
// position is a violation as well, since it is part of the answer.
type logOrder struct {
	// open are answers that returned after the newest invocation, ordered by their return.
	open heap.Heap[world.Time, *checker.Op]
	// latest is the answer with the highest index of each region, of those that returned before the newest
	// invocation. It is only looked up.
	latest map[uint64]*checker.Op
	// truth is what the stores are known to have done; it may be nil.
	truth *Observer
	found []checker.Violation
	total int
	// looked is how many answers had something to be compared with.
	looked uint64
}

// CheckLogOrder checks a history that is sorted by invocation, and also returns the number of
// responses that it could check. truth, which may be nil, has observed the cluster: a response must
// include whatever any store had applied when the operation was invoked, even if no client had seen
// that yet.
func CheckLogOrder(h *checker.History, truth *Observer) (checker.Result, checker.CheckCount) {
	w := &logOrder{latest: map[uint64]*checker.Op{}, truth: truth}
	for i := range h.Ops {
		w.check(&h.Ops[i])
	}
	return w.result(), checker.CheckCount{Property: checkLogOrder.Property, Times: w.looked}
}

// check checks the next operation in the order of invocations.
func (w *logOrder) check(o *checker.Op) {
	if o.Outcome != checker.Ok || o.Region == 0 {
		return
	}
	for len(w.open) > 0 && w.open[0].Key < o.Invoke {
		e := w.open.Pop()
		if last := w.latest[e.Region]; last == nil || e.ApplyIndex > last.ApplyIndex {
			w.latest[e.Region] = e
		}
	}
	w.open.Push(o.Return, 0, o)
	early := w.latest[o.Region]
	if early != nil || w.truth != nil {
		w.looked++
	}
	if early != nil && behind(o, early.ApplyIndex) {
		first := eventAt(early.Return, "%s answered %s's %s (region %d, term %d, index %d)", server(early), early.Who(),
			early.Call(),
			early.Region, early.Term, early.ApplyIndex)
		w.fail(o, early.ApplyIndex, fmt.Sprintf("when %s's %s returned at %s, before", early.Who(), early.Kind,
			checker.Clock(early.Return)), first, *early, *o)
		return
	}
	if w.truth == nil {
		return
	}
	if r := w.truth.reachedBefore(o.Region, o.Invoke); behind(o, r.index) {
		w.fail(o, r.index, "by some store before",
			eventAt(r.at, "store %d had applied region %d up to index %d", r.store, o.Region, r.index), *o)
	}
	if m := w.truth.endOf(o.Region); m.into != 0 && o.ApplyIndex >= m.commit {
		w.add(o, m.joined(o.Region), fmt.Sprintf("it had become a part of region %d", m.into),
			fmt.Sprintf("%s's %s was answered as of index %d of region %d, which had been frozen at %d to "+
				"become part of region %d",
				o.Who(), o.Kind, o.ApplyIndex, o.Region, m.commit, m.into), *o)
	}
}

// behind says whether o was answered from before the entry at index, or, as a write, from that entry itself.
func behind(o *checker.Op, index uint64) bool {
	return o.ApplyIndex < index || o.ApplyIndex == index && o.Kind.Writes()
}

// fail records that o was answered from before an index that had been reached earlier.
func (w *logOrder) fail(o *checker.Op, index uint64, earlier string, first checker.Event, shown ...checker.Op) {
	w.add(o, first, fmt.Sprintf("index %d had been reached there", index),
		fmt.Sprintf("%s's %s was answered as of index %d of region %d, although index %d had been reached "+
			"there %s it was invoked at %s",
			o.Who(), o.Kind, o.ApplyIndex, o.Region, index, earlier, checker.Clock(o.Invoke)), shown...)
}

// add records that o was answered from a past that had ended with the first event, as ended says in short.
func (w *logOrder) add(o *checker.Op, first checker.Event, ended, message string, shown ...checker.Op) {
	if w.total++; len(w.found) < repeatsMax {
		found := checker.Violation{Key: o.Key, Message: message, Ops: shown, Wrong: o.ID}
		found.Headline = fmt.Sprintf("Stale read: %s answered from index %d of region %d, after %s", server(o),
			o.ApplyIndex, o.Region, ended)
		found.Of(checkLogOrder.Property)
		found.Anomaly = "stale read"
		found.SetEvents(first, eventAt(o.Return, "%s answered %s's %s, which had been asked at %s (region %d, term %d, "+
			"index %d)", server(o),
			o.Who(), o.Call(), checker.Clock(o.Invoke), o.Region, o.Term, o.ApplyIndex))
		w.found = append(w.found, found)
	}
}

// server is who gave an answer.
func server(o *checker.Op) string {
	if o.Store == 0 {
		return "a store"
	}
	return fmt.Sprintf("store %d", o.Store)
}

// result returns what was found, in that order.
func (w *logOrder) result() checker.Result {
	r := checker.Result{Verdict: checker.OK, Violations: w.found}
	if w.total > 0 {
		r.Lower(checker.FAIL, "%s", w.found[0].Title())
	}
	if w.total > 1 {
		r.Reasons = append(r.Reasons, fmt.Sprintf("%d stale answers in all", w.total))
	}
	return r
}
