package invariants

import (
	"ordeal/internal/event"
)

var checkChangeKept = property("membership change without the commit index",
	"Whose disk has a membership change knows from it that the one before was committed, and asks the right voters.")

// After a crash, a peer uses the membership implied by its persisted commit index. If two changes
// appear uncommitted, the old and new quorums need not overlap.

func watchPersistedConfChanges(v *Observer) {
	v.ConfChangePersisted.On(func(e event.ConfChangePersisted) {
		p := v.peer(e.Store, e.Region)
		v.countCheck(checkChangeKept)
		if p.changeKept > e.Commit {
			v.fail(checkChangeKept,
				earlier("store %d had a membership change of region %d at %d of its log", e.Store, e.Region, p.changeKept),
				v.eventNow("the next one, at %d, went to its disk with the commit index %d", e.Index, e.Commit))
		}
		p.changeKept = e.Index
	})
	v.Appended.On(func(e event.Appended) {
		if p := v.peer(e.Store, e.Region); e.Index <= p.changeKept {
			p.changeKept = 0
		}
	})
}
