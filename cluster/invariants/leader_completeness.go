package invariants

import (
	"ordeal/internal/event"
	"ordeal/internal/phrase"
)

var checkLeaderCompleteness = newCheck("leader is missing a committed entry",
	"A new leader has all committed entries: a voter never votes for a log that is less up to date than its own.")

func init() { register(watchLeaderCompleteness) }

// watchLeaderCompleteness checks Raft's Leader Completeness property: the log of a new leader is at
// least as up to date as the last committed entry. It skips a leader that was already superseded,
// because a later leader may have committed more.
func watchLeaderCompleteness(ob *Observer) {
	ob.committed.On(func(e entryCommitted) {
		if r := ob.region(e.region); e.index > r.lastCommitted.index {
			r.lastCommitted = logPosition{index: e.index, term: e.term}
		}
	})
	ob.LastEntryAtElection.On(func(e event.LastEntryAtElection) {
		r := ob.region(e.Region)
		last := r.lastCommitted
		superseded := r.leaders.lastKey() > e.Term
		if last.index == 0 || superseded {
			return
		}
		ob.countCheck(checkLeaderCompleteness)
		upToDate := e.LastTerm > last.term || (e.LastTerm == last.term && e.LastIndex >= last.index)
		if upToDate {
			return
		}
		ob.fail(checkLeaderCompleteness,
			untimedEvent("entry %d of %s, from term %d, was committed",
				last.index, phrase.Region(e.Region), last.term),
			ob.eventNow("%s was elected in term %d with a log that ends at index %d, term %d",
				phrase.Store(e.Store), e.Term, e.LastIndex, e.LastTerm))
	})
}
