package invariants

import (
	"ordeal/internal/kv/event"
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
	event.On(&ob.ConfChangeProposed, func(e event.ConfChangeProposed) {
		changes[e.Before.GetId()] = logPosition{index: e.Index, term: e.Term}
	})
	// The pending change may remove the transferee.
	event.On(&ob.LeaderTransferStarted, func(e event.LeaderTransferStarted) {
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

var checkChangePersisted = newCheck("membership change persisted with a stale commit index",
	"A peer that persists a membership change also persists that the previous one is committed, "+
		"so that it uses the correct voters after a crash.")

// After a crash, a peer uses the membership implied by its persisted commit index. If two
// membership changes lie beyond that index, the quorums of the old and the newest membership need
// not overlap.

func init() { register(watchPersistedConfChanges) }

// watchPersistedConfChanges checks that the commit index that a peer persists with a membership
// change covers the previous change.
func watchPersistedConfChanges(ob *Observer) {
	event.On(&ob.ConfChangePersisted, func(e event.ConfChangePersisted) {
		p := ob.peer(e.Store, e.Region)
		ob.countCheck(checkChangePersisted)
		if p.confChangeIndex > e.Commit {
			ob.fail(checkChangePersisted,
				untimedEvent("%s had a membership change of %s at log index %d",
					phrase.Store(e.Store), phrase.Region(e.Region), p.confChangeIndex),
				ob.eventNow("the store persisted the next change, at index %d, with commit index %d",
					e.Index, e.Commit))
		}
		p.confChangeIndex = e.Index
	})
	// An entry that is appended at or before the change overwrites it.
	event.On(&ob.Appended, func(e event.Appended) {
		if p := ob.peer(e.Store, e.Region); e.Index <= p.confChangeIndex {
			p.confChangeIndex = 0
		}
	})
}
