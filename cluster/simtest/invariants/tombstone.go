package invariants

import (
	"ordeal/internal/kv/event"
	"ordeal/internal/phrase"
)

var checkTombstone = newCheck("destroyed peer recreated",
	"A destroyed peer is never recreated, even by delayed messages.")

func init() { register(watchTombstones) }

// watchTombstones checks that each new peer has a higher ID than every peer of its region that the
// store has destroyed.
func watchTombstones(ob *Observer) {
	// Creating a peer implies that all peers with lower IDs are destroyed. The store publishes no
	// event for a peer that was replaced in the same step.
	event.On(&ob.PeerCreated, func(e event.PeerCreated) {
		dead := ob.peer(e.Store, e.Region).tombstone
		if dead == 0 {
			return
		}
		ob.countCheck(checkTombstone)
		if e.Peer <= dead {
			ob.fail(checkTombstone,
				untimedEvent("%s destroyed peer %d of %s", phrase.Store(e.Store), dead, phrase.Region(e.Region)),
				ob.eventNow("the store created peer %d of the same region, although that peer ID is not higher",
					e.Peer))
		}
	})
}
