package invariants

import (
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/phrase"
	"ordeal/raft"
	"ordeal/world"
)

var checkPromoted = newCheck("lagging learner promoted",
	"A learner is promoted to voter only when its log has nearly caught up with the leader's.")

// Promoting a lagging learner could make the region's quorum depend on a voter that has no data
// yet.

func init() { register(watchPromotions) }

// watchPromotions compares the end of a learner's log with the leader's applied index when the
// promotion is proposed. It needs [Observer.WatchDisks].
func watchPromotions(ob *Observer) {
	// A replica that a split creates has the initial log, without having written an entry.
	createdBySplit := map[peerKey]bool{}
	event.On(&ob.Split, func(e event.Split) {
		for _, part := range e.Parts {
			createdBySplit[peerKey{store: e.Store, region: part.GetId()}] = true
		}
	})
	event.On(&ob.ConfChangeProposed, func(e event.ConfChangeProposed) {
		for _, m := range e.After.GetPeers() {
			previous := region.FindPeerByID(e.Before, m.GetId())
			if !ob.watchesDisks() || !region.IsVoter(m) || previous.GetRole() != metapb.PeerRole_Learner {
				continue
			}
			ob.countCheck(checkPromoted)
			id := e.Before.GetId()
			storeID := world.NodeID(m.GetStoreId())
			end := ob.peer(storeID, id).log.lastIndex()
			if createdBySplit[peerKey{store: storeID, region: id}] {
				end = max(end, raft.InitialIndex)
			}
			if end < e.Applied && e.Applied-end > e.PromoteLagMax {
				ob.fail(checkPromoted,
					untimedEvent("the learner of %s on %s had the log up to index %d",
						phrase.Region(id), phrase.Store(storeID), end),
					ob.eventNow("%s, at applied index %d, proposed to promote the learner",
						phrase.Store(e.Store), e.Applied))
			}
		}
	})
}
