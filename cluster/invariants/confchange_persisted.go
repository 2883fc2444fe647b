package invariants

import (
	"ordeal/internal/event"
	"ordeal/internal/phrase"
)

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
	ob.ConfChangePersisted.On(func(e event.ConfChangePersisted) {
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
	ob.Appended.On(func(e event.Appended) {
		if p := ob.peer(e.Store, e.Region); e.Index <= p.confChangeIndex {
			p.confChangeIndex = 0
		}
	})
}
