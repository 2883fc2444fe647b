package invariants

import (
	"ordeal/internal/event"
)

var checkTombstone = property("destroyed peer came back",
	"A peer that was destroyed does not come back, whatever late messages say.")

func watchTombstones(v *Observer) {
	// All peers with lower ids are destroyed by now. The store does not tell of one that was replaced in the same turn.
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
