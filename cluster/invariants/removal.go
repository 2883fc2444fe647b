package invariants

import (
	"ordeal/internal/event"
)

var checkRemoved = property("peer destroyed by a stale view",
	"A peer is destroyed only for a view of its region that is as new as its own.")

func watchRemovals(v *Observer) {
	v.PeerRemoved.On(func(e event.PeerRemoved) {
		v.countCheck(checkRemoved)
		if p := v.peer(e.Store, e.Region); e.ConfVer < p.epoch.ConfVer {
			v.fail(checkRemoved,
				earlier("store %d had its peer of region %d at (%s)", e.Store, e.Region, p.epoch),
				earlier("it heard that the region had no such peer in conf_ver %d, which is older", e.ConfVer),
				v.eventNow("it destroyed the peer"))
		}
	})
}
