package invariants

import (
	"time"

	"ordeal/internal/event"
	"ordeal/internal/phrase"
	"ordeal/internal/proto/region"
	"ordeal/world"
)

var checkStaleView = newCheck("store missed a merge or removal",
	"Stores and PD promptly learn of merges and peer removals that they missed.")

// A store with a stale view takes part in elections that no peer can win. If PD has a stale view,
// it sends clients to a region that no longer exists.

func init() { register(watchStaleViews) }

// watchStaleViews checks that PD and the stores drop a merged region or a removed peer within
// Limits.PDView and Limits.StalePeer. Time counts only while the links are healthy and the region
// that holds the keys now has an available leader that can reach PD.
func watchStaleViews(ob *Observer) {
	// staleView identifies a node that still has a merged region or a removed peer. For a removed
	// peer, the target and region fields are equal.
	type staleView struct {
		node   world.NodeID
		region uint64
		target uint64
	}
	since := durationTracker[staleView]{}
	ob.polled.On(func(ps *pollState) {
		pd, known := ps.PDRegions()
		if pd == 0 || !ps.LinksHealthy() {
			return
		}
		isAvailable := func(g group) bool {
			leader, ok := ps.availableLeader(g)
			return ok && ps.canRoundTrip(leader.Store, pd, g.region, event.MessageOther)
		}
		check := func(s staleView, limit time.Duration) {
			ob.countCheck(checkStaleView)
			elapsed := since.observe(ps, s)
			if elapsed <= limit {
				return
			}
			node := phrase.Store(s.node)
			if s.node == pd {
				node = phrase.Format("PD's leader")
			}
			description := phrase.Format("%s was merged into %s", phrase.Region(s.region), phrase.Region(s.target))
			if s.region == s.target {
				description = phrase.Format("the peer of %s on %s was removed", phrase.Region(s.region), node)
			}
			ob.fail(checkStaleView,
				eventAt(ob.timeAgo(elapsed), "%s", description),
				ob.eventNow("%s still has the stale region, although it can reach the region's leader", node))
		}

		for _, id := range known {
			if target := ob.lastMergeTarget(id); target != id && isAvailable(ps.group(target)) {
				check(staleView{node: pd, region: id, target: target}, ob.Limits.PDView)
			}
		}
		for _, p := range ps.peers {
			id := p.Region.GetId()
			target := ob.lastMergeTarget(id)
			g := ps.group(target)
			leader, _ := g.leader()
			obsolete := target != id || region.FindPeerByID(leader.Region, p.Peer) == nil
			if !obsolete || !isAvailable(g) || !ps.Machine(p.Store).Healthy {
				continue
			}
			// The store may need both PD and the leader to learn what it has missed.
			reachesPD := ps.canRoundTrip(p.Store, pd, id, event.MessageOther)
			if reachesPD && ps.canRoundTrip(p.Store, leader.Store, id, event.MessageVote) {
				check(staleView{node: p.Store, region: id, target: target}, ob.Limits.StalePeer)
			}
		}
	})
}

// lastMergeTarget follows a region's merges and returns the final target, or id if the region was
// not merged.
func (ob *Observer) lastMergeTarget(id uint64) uint64 {
	for next := ob.MergeTarget(id); next != 0; next = ob.MergeTarget(id) {
		id = next
	}
	return id
}
