package invariants

import (
	"ordeal/internal/kv/event"
	"ordeal/internal/phrase"
)

var checkRemoved = newCheck("peer destroyed because of a stale epoch",
	"A peer is destroyed only if the epoch that removes it is at least as new as its own.")

func init() { register(watchRemovals) }

// watchRemovals checks that a delayed notice of an earlier removal does not destroy a peer that has
// joined the region since.
func watchRemovals(ob *Observer) {
	event.On(&ob.PeerRemoved, func(e event.PeerRemoved) {
		ob.countCheck(checkRemoved)
		if p := ob.peer(e.Store, e.Region); e.ConfVer < p.epoch.ConfVer {
			ob.fail(checkRemoved,
				untimedEvent("%s had its peer of %s at epoch (%s)",
					phrase.Store(e.Store), phrase.Region(e.Region), p.epoch),
				untimedEvent("the store learned that the peer was not a member at the older conf_ver %d", e.ConfVer),
				ob.eventNow("the store destroyed the peer"))
		}
	})
}
