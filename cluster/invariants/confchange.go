package invariants

import (
	"ordeal/internal/event"
	"ordeal/internal/phrase"
)

var checkTransferDuringChange = newCheck("leader transfer during a membership change",
	"A leader transfers leadership only after applying the last membership change, which may remove the transferee.")

// logPosition is the position of an entry in a log.
type logPosition struct {
	index uint64
	term  uint64
}

func init() { register(watchConfChanges) }

// watchConfChanges checks that a leader starts no transfer while a membership change of its own
// term is still unapplied.
func watchConfChanges(ob *Observer) {
	changes := map[uint64]logPosition{} // the last proposed change, by region
	ob.ConfChangeProposed.On(func(e event.ConfChangeProposed) {
		changes[e.Before.GetId()] = logPosition{index: e.Index, term: e.Term}
	})
	// The pending change may remove the transferee.
	ob.LeaderTransferStarted.On(func(e event.LeaderTransferStarted) {
		ob.countCheck(checkTransferDuringChange)
		if c := changes[e.Region]; c.term == e.Term && c.index > e.Applied {
			ob.fail(checkTransferDuringChange,
				untimedEvent("the leader of %s on %s proposed a membership change at index %d",
					phrase.Region(e.Region), phrase.Store(e.Store), c.index),
				ob.eventNow("the leader started a transfer to peer %d, but had applied the log only up to index %d",
					e.Peer, e.Applied))
		}
	})
}
