package invariants

import (
	"ordeal/internal/event"
)

var checkRemoved = newCheck("peer destroyed based on a stale epoch",
	"A peer is destroyed only based on a region epoch that is at least as new as its own.")

func watchRemovals(v *Observer) {
	v.PeerRemoved.On(func(e event.PeerRemoved) {
		v.countCheck(checkRemoved)
		if p := v.peer(e.Store, e.Region); e.ConfVer < p.epoch.ConfVer {
			v.fail(checkRemoved,
				untimedEvent("store %d had its peer of region %d at epoch (%s)", e.Store, e.Region, p.epoch),
				untimedEvent("it learned that the peer was not a member at the older conf_ver %d", e.ConfVer),
				v.eventNow("it destroyed the peer"))
		}
	})
}
