package invariants

import (
	"ordeal/internal/event"
	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/region"
	"ordeal/world"
)

var checkPromoted = property("a learner that lags gets a vote",
	"A learner becomes a voter only once it has nearly all of the log.")

// Promoting a lagging learner could make the region's quorum depend on a voter that has no data
// yet.

func watchPromotions(v *Observer) {
	v.ConfChangeProposed.On(func(e event.ConfChangeProposed) {
		for _, m := range e.After.GetPeers() {
			was := region.FindPeerByID(e.Before, m.GetId())
			if v.commits == nil || !region.Votes(m) || was.GetRole() != metapb.PeerRole_Learner {
				continue
			}
			v.countCheck(checkPromoted)
			id, on := e.Before.GetId(), world.NodeID(m.GetStoreId())
			if end := v.peer(on, id).log.end(); end < e.Applied && e.Applied-end > e.PromoteLagMax {
				v.fail(checkPromoted,
					earlier("the learner of region %d on store %d had the log up to %d", id, on, end),
					v.eventNow("store %d, which had applied it up to %d, proposed to make it a voter", e.Store, e.Applied))
			}
		}
	})
}
