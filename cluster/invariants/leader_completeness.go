package invariants

import (
	"ordeal/internal/event"
)

var checkLeaderCompleteness = property("leader is missing a committed entry",
	"A new leader has all committed entries: a voter never votes for a log that is less up to date than its own.")

func watchLeaderCompleteness(v *Observer) {
	v.committed.On(func(e entryCommitted) {
		if r := v.region(e.region); e.index > r.newest.index {
			r.newest = entryAt{e.index, e.term}
		}
	})
	v.LastEntryAtElection.On(func(e event.LastEntryAtElection) {
		r := v.region(e.Region)
		if n := len(r.leaders.at); r.newest.index == 0 || n > 0 && r.leaders.at[n-1] > e.Term {
			return
		}
		v.countCheck(checkLeaderCompleteness)
		if e.LastTerm > r.newest.term || e.LastTerm == r.newest.term && e.LastIndex >= r.newest.index {
			return
		}
		v.fail(checkLeaderCompleteness,
			earlier("entry %d of region %d, from term %d, was committed", r.newest.index, e.Region, r.newest.term),
			v.eventNow("store %d was elected in term %d with a log that ends at index %d, term %d", e.Store, e.Term, e.LastIndex,
				e.LastTerm))
	})
}
