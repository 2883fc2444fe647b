package invariants

import (
	"ordeal/internal/event"
	"ordeal/world/phrase"
)

var checkLeaderCompleteness = newCheck("leader is missing a committed entry",
	"A new leader has all committed entries: a voter never votes for a log that is less up to date than its own.")

// watchLeaderCompleteness checks Raft's Leader Completeness property: the log of a new leader is at
// least as up to date as the last committed entry. It skips a leader that was already superseded,
// because a later leader may have committed more.
func watchLeaderCompleteness(v *Observer) {
	v.committed.On(func(e entryCommitted) {
		if r := v.region(e.region); e.index > r.lastCommitted.index {
			r.lastCommitted = logPosition{index: e.index, term: e.term}
		}
	})
	v.LastEntryAtElection.On(func(e event.LastEntryAtElection) {
		r := v.region(e.Region)
		if n := len(r.leaders.keys); r.lastCommitted.index == 0 || n > 0 && r.leaders.keys[n-1] > e.Term {
			return
		}
		v.countCheck(checkLeaderCompleteness)
		last := r.lastCommitted
		if e.LastTerm > last.term || e.LastTerm == last.term && e.LastIndex >= last.index {
			return
		}
		v.fail(checkLeaderCompleteness,
			untimedEvent("entry %d of %s, from term %d, was committed",
				r.lastCommitted.index, phrase.Region(e.Region), r.lastCommitted.term),
			v.eventNow("%s was elected in term %d with a log that ends at index %d, term %d",
				phrase.Store(e.Store), e.Term, e.LastIndex, e.LastTerm))
	})
}
