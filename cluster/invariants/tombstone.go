package invariants

import (
	"ordeal/internal/event"
)

var checkTombstone = property("destroyed peer came back",
	"A peer that was destroyed does not come back, whatever late messages say.")

func watchTombstones(v *Observer) {
	// Creating a peer implies that all peers with lower IDs are destroyed. The store publishes no
	// event for a peer that was replaced in the same step.
	v.PeerCreated.On(func(e event.PeerCreated) {
		dead := v.peer(e.Store, e.Region).tombstone
		if dead == 0 {
			return
		}
		v.countCheck(checkTombstone)
		if e.Peer <= dead {
			v.fail(checkTombstone, earlier("store %d destroyed peer %d of region %d", e.Store, dead, e.Region),
				v.eventNow("it created peer %d of that region, whose id is not higher", e.Peer))
		}
	})
}
