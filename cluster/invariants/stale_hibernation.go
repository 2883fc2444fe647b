package invariants

import (
	"ordeal/internal/event"
	"ordeal/internal/phrase"
	"ordeal/internal/proto/metapb"
	"ordeal/internal/xslices"
	"ordeal/world"
)

var checkStaleHibernation = newCheck("peer hibernates although its leader is down",
	"A hibernating peer wakes up when its leader's store is down.")

func init() { register(watchStaleHibernation) }

// watchStaleHibernation checks that a peer does not keep hibernating while a store on which it
// depends is down. Only the time for which the peer's own store was responsive counts.
func watchStaleHibernation(ob *Observer) {
	var peers []event.Peer // reused
	ob.anyPolled.On(func(ps *pollState) {
		down := ps.Down()
		if len(down) == 0 {
			return
		}
		peers = ps.Peers(peers[:0])
		for _, p := range peers {
			if !p.Hibernating {
				continue
			}
			for _, required := range requiredStores(p) {
				downFor, isDown := down[required]
				if !isDown {
					continue
				}
				ob.countCheck(checkStaleHibernation)
				elapsed := min(downFor, ps.Machine(p.Store).ResponsiveFor)
				if elapsed > ob.Limits.WakeUp {
					ob.fail(checkStaleHibernation,
						eventAt(ob.timeAgo(elapsed), "%s, which hosts the leader or a follower of %s, went down",
							phrase.Store(required), phrase.Region(p.Region.GetId())),
						ob.eventNow("the peer on %s is still hibernating and has not started an election",
							phrase.Store(p.Store)))
				}
			}
		}
	})
}

// requiredStores returns the stores that a hibernating peer depends on: the leader's store for a
// follower, and the followers' stores for a leader.
func requiredStores(p event.Peer) []world.NodeID {
	if !p.Leader {
		return []world.NodeID{p.LeaderStore}
	}
	followers := xslices.Filter(p.Region.GetPeers(), func(m *metapb.Peer) bool { return m.GetId() != p.Peer })
	return storesOf(followers)
}
