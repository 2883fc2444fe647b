package invariants

import (
	"ordeal/internal/event"
	"ordeal/world"
)

var checkSleep = property("region hibernates with a lagging peer",
	"A region hibernates only once all of its peers have its whole log.")

// A follower that lags would not catch up. What a crash has taken from a follower since does not count, as it restarts
// awake. Nor does a destroyed one: then the leader was stalled while another one was elected, and hibernates by what it
// knew before.

func watchHibernation(v *Observer) {
	v.Hibernated.On(func(e event.Hibernated) {
		if !e.Leads {
			return
		}
		id := e.Region.GetId()
		v.countCheck(checkSleep)
		for _, m := range e.Region.GetPeers() {
			on := world.NodeID(m.GetStoreId())
			if p := v.peer(on, id); p.tombstone < m.GetId() && p.most < e.Applied {
				v.fail(checkSleep, earlier("store %d had applied region %d up to %d only", on, id, p.most),
					v.eventNow("its leader on store %d, which is at %d, let the region hibernate", e.Store, e.Applied))
				return
			}
		}
	})
}
