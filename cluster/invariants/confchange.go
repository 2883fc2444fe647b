package invariants

import (
	"ordeal/internal/event"
)

var checkOneChange = property("two membership changes at once",
	"A region has one membership change at a time: each is applied before the next is proposed.")

var checkHandover = property("leader transfer during a membership change",
	"A leader transfers leadership only after applying the last membership change, which may remove the transferee.")

// entryAt is the position of an entry in a log.
type entryAt struct{ index, term uint64 }

func watchConfChanges(v *Observer) {
	changes := map[uint64]entryAt{} // the last proposed change, by region
	pending := func(region, term, applied uint64) (index uint64, yes bool) {
		c := changes[region]
		return c.index, c.term == term && c.index > applied
	}
	// With two concurrent changes, the old and new quorums need not overlap.
	v.ConfChangeProposed.On(func(e event.ConfChangeProposed) {
		id := e.Before.GetId()
		v.countCheck(checkOneChange)
		if index, yes := pending(id, e.Term, e.Applied); yes {
			v.fail(checkOneChange,
				earlier("the leader of region %d on store %d proposed a membership change at index %d", id, e.Store, index),
				v.eventNow("it proposed another at index %d, with the log applied only up to %d", e.Index, e.Applied))
		}
		changes[id] = entryAt{e.Index, e.Term}
	})
	// The pending change may remove the transferee.
	v.LeaderTransferStarted.On(func(e event.LeaderTransferStarted) {
		v.countCheck(checkHandover)
		if index, yes := pending(e.Region, e.Term, e.Applied); yes {
			v.fail(checkHandover,
				earlier("the leader of region %d on store %d proposed a membership change at index %d", e.Region, e.Store, index),
				v.eventNow("it started a leader transfer to peer %d, with the log applied only up to %d", e.Peer, e.Applied))
		}
	})
}
