package invariants

import (
	"fmt"

	"ordeal/checker"
	"ordeal/internal/heap"
	"ordeal/internal/phrase"
	"ordeal/world"
)

var checkLogOrder = newCheck("stale read (by log order)",
	"A response reflects at least the log index that its region had reached before the request was sent.")

// logOrder detects stale responses by their log positions. Each response carries the index that its
// region's log had reached when the response was served. That index must be at least the index of
// every response that returned before the operation was invoked. A write has its own entry, so its
// index must be strictly higher. This rule detects a stale read even if the value is correct
// because the key was not written in the meantime.
//
// A merged region ends at the index at which it was frozen, and no response may come from that
// index or a later one.
//
// Responses without a position, such as those assembled from several regions, are not checked. An
// incorrect position is also a violation, because the position is part of the response.
type logOrder struct {
	// open holds the operations that returned after the latest invocation, ordered by return time.
	open heap.Heap[world.Time, *checker.Op]
	// latest holds, for each region, the operation with the highest index among those that returned
	// before the latest invocation. The map is never iterated.
	latest map[uint64]*checker.Op
	// observer is the observer of the stores. It may be nil.
	observer *Observer
	// found holds the first repeatsMax violations.
	found []checker.Violation
	// total counts all violations.
	total int
	// checked is the number of responses that could be checked.
	checked uint64
}

// CheckLogOrder checks the log positions of a history that is sorted by invocation time. It also
// returns the number of responses that it could check. If an Observer is given, a response must
// also reflect every entry that any store had applied when the operation was invoked, even if no
// client had seen it yet.
func CheckLogOrder(h *checker.History, observer *Observer) (checker.Result, checker.CheckCount) {
	lo := &logOrder{latest: map[uint64]*checker.Op{}, observer: observer}
	for i := range h.Ops {
		lo.check(&h.Ops[i])
	}
	count := checker.CheckCount{Property: checkLogOrder.Property, Times: lo.checked}
	return newResult(lo.found, lo.total, "stale responses"), count
}

// check checks one operation. Operations must be passed in invocation order.
func (lo *logOrder) check(o *checker.Op) {
	if o.Outcome != checker.Ok || o.Region == 0 {
		return
	}
	// Only operations that returned before o was invoked constrain it.
	for len(lo.open) > 0 && lo.open[0].Key < o.Invoke {
		e := lo.open.Pop()
		if last := lo.latest[e.Region]; last == nil || e.ApplyIndex > last.ApplyIndex {
			lo.latest[e.Region] = e
		}
	}
	lo.open.Push(o.Return, 0, o)

	earlier := lo.latest[o.Region]
	if earlier != nil || lo.observer != nil {
		lo.checked++
	}
	switch {
	case earlier != nil && isStale(o, earlier.ApplyIndex):
		served := eventAt(earlier.Return, "%s served %s's %s (%s, term %d, index %d)",
			serverName(earlier), earlier.ClientName(), earlier.Call(),
			phrase.Region(earlier.Region), earlier.Term, earlier.ApplyIndex)
		when := fmt.Sprintf("when %s's %s returned at %s, before",
			earlier.ClientName(), earlier.Kind, checker.Clock(earlier.Return))
		lo.fail(o, earlier.ApplyIndex, when, served, *earlier, *o)
	case lo.observer != nil:
		lo.checkAgainstStores(o)
	}
}

// checkAgainstStores compares the log position of an operation with what the stores had applied
// before it was invoked, and with the end of its region.
func (lo *logOrder) checkAgainstStores(o *checker.Op) {
	r := lo.observer.appliedBefore(o.Region, o.Invoke)
	if isStale(o, r.index) {
		applied := eventAt(r.at, "%s had applied %s up to index %d",
			phrase.Store(r.store), phrase.Region(o.Region), r.index)
		lo.fail(o, r.index, "on some store before", applied, *o)
	}

	m := lo.observer.region(o.Region).merge
	if m.target != 0 && o.ApplyIndex >= m.commit {
		summary := fmt.Sprintf("had been merged into region %d", m.target)
		message := fmt.Sprintf("%s's %s was served at index %d of region %d, which had been frozen at index %d for "+
			"a merge into region %d", o.ClientName(), o.Kind, o.ApplyIndex, o.Region, m.commit, m.target)
		lo.add(o, m.mergedEvent(o.Region), summary, message, *o)
	}
}

// isStale reports whether o was served at a log position below the given index. A write is also
// stale if it was served at exactly that index.
func isStale(o *checker.Op, index uint64) bool {
	return o.ApplyIndex < index || (o.ApplyIndex == index && o.Kind.Writes())
}

// fail records that o was served from a state older than the given index, although the region had
// already reached that index. cause is the event at which it did, and the clause when dates it in
// the message. The violation shows the given operations.
func (lo *logOrder) fail(o *checker.Op, index uint64, when string, cause violationEvent, shown ...checker.Op) {
	summary := "lacked log entries that had taken effect before the request was sent"
	message := fmt.Sprintf("%s's %s was served at index %d of region %d, although index %d had been reached "+
		"in that region %s the operation was invoked at %s",
		o.ClientName(), o.Kind, o.ApplyIndex, o.Region, index, when, checker.Clock(o.Invoke))
	lo.add(o, cause, summary, message, shown...)
}

// add records that o was served from a superseded state. cause is the event that superseded the
// state, and summary describes that event for the headline.
func (lo *logOrder) add(o *checker.Op, cause violationEvent, summary, message string, shown ...checker.Op) {
	lo.total++
	if len(lo.found) >= repeatsMax {
		return
	}
	v := checker.Violation{Key: o.Key, Message: message, Ops: shown, Wrong: o.ID}
	v.Headline = fmt.Sprintf("Stale read: %s served %s from an outdated copy of %s, which %s",
		serverName(o), o.Call(), phrase.Region(o.Region), summary)
	v.SetProperty(checkLogOrder.Property)
	v.Anomaly = "stale read"
	served := eventAt(o.Return, "%s served %s's %s, which was invoked at %s (%s, term %d, index %d)",
		serverName(o), o.ClientName(), o.Call(), checker.Clock(o.Invoke), phrase.Region(o.Region), o.Term, o.ApplyIndex)
	setEvents(&v, cause, served)
	lo.found = append(lo.found, v)
}

// serverName returns the name of the store that served o.
func serverName(o *checker.Op) phrase.Text {
	if o.Store == 0 {
		return phrase.Format("a store")
	}
	return phrase.Store(o.Store)
}
