package invariants

import (
	"ordeal/internal/event"
)

var checkOneChange = newCheck("two membership changes at once",
	"A region has one membership change at a time: each is applied before the next is proposed.")

var checkTransferDuringChange = newCheck("leader transfer during a membership change",
	"A leader transfers leadership only after applying the last membership change, which may remove the transferee.")

// logPosition is the position of an entry in a log.
type logPosition struct{ index, term uint64 }

func watchConfChanges(v *Observer) {
	changes := map[uint64]logPosition{} // the last proposed change, by region
	pending := func(region, term, applied uint64) (index uint64, ok bool) {
		c := changes[region]
		return c.index, c.term == term && c.index > applied
	}
	// With two concurrent changes, the old and new quorums need not overlap.
	v.ConfChangeProposed.On(func(e event.ConfChangeProposed) {
		id := e.Before.GetId()
		v.countCheck(checkOneChange)
		if index, ok := pending(id, e.Term, e.Applied); ok {
			v.fail(checkOneChange,
				untimedEvent("the leader of region %d on store %d proposed a membership change at index %d", id, e.Store, index),
				v.eventNow("the leader proposed another change at index %d, but had applied the log only up to index %d", e.Index, e.Applied))
		}
		changes[id] = logPosition{e.Index, e.Term}
	})
	// The pending change may remove the transferee.
	v.LeaderTransferStarted.On(func(e event.LeaderTransferStarted) {
		v.countCheck(checkTransferDuringChange)
		if index, ok := pending(e.Region, e.Term, e.Applied); ok {
			v.fail(checkTransferDuringChange,
				untimedEvent("the leader of region %d on store %d proposed a membership change at index %d", e.Region, e.Store, index),
				v.eventNow("the leader started a transfer to peer %d, but had applied the log only up to index %d", e.Peer, e.Applied))
		}
	})
}
