package invariants

import (
	"ordeal/internal/event"
	"ordeal/world"
)

var checkHibernation = newCheck("region hibernates with a lagging peer",
	"A region hibernates only when all of its peers have the whole log.")

// A lagging follower would never catch up while the region hibernates. The check ignores entries
// that a follower has since lost in a crash, because a restarted follower is awake. It also ignores
// destroyed followers. A leader that still counts on a destroyed follower was stalled while another
// leader was elected, and is acting on stale information.

func watchHibernation(v *Observer) {
	v.Hibernated.On(func(e event.Hibernated) {
		if !e.IsLeader {
			return
		}
		id := e.Region.GetId()
		v.countCheck(checkHibernation)
		for _, m := range e.Region.GetPeers() {
			on := world.NodeID(m.GetStoreId())
			if p := v.peer(on, id); p.tombstone < m.GetId() && p.maxApplied < e.Applied {
				v.fail(checkHibernation, untimedEvent("store %d had applied region %d only up to index %d", on, id, p.maxApplied),
					v.eventNow("the leader on store %d hibernated the region at index %d", e.Store, e.Applied))
				return
			}
		}
	})
}
