package invariants

import (
	"cmp"
	"slices"
	"time"

	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/world"
)

var checkStaleHibernation = newCheck("peer hibernates although its leader is down",
	"A hibernating follower wakes up when its leader's store is down, and a leader when its majority is.")

func init() { register(watchStaleHibernation) }

// watchStaleHibernation checks that a peer does not keep hibernating while the stores on which it
// depends are down. Only the time for which the peer's own store was fit counts. A peer that
// waits for the pacer has noticed the failure.
func watchStaleHibernation(ob *Observer) {
	var peers []event.Peer // reused
	healthySince := durationTracker[world.NodeID]{}
	event.On(&ob.anyPolled, func(ps *pollState) {
		down := ps.Down()
		if len(down) == 0 || !ps.health().IsSteady(world.DiskImpaired) {
			return
		}
		peers = ps.Peers(peers[:0])
		for _, p := range peers {
			if !p.Hibernating || p.Paced {
				continue
			}
			required, isDown := lastRequiredStore(p, down)
			if !isDown || !ps.isFit(p.Store) {
				continue
			}
			ob.countCheck(checkStaleHibernation)
			elapsed := min(down[required], ps.ResponsiveFor(p.Store), healthySince.observe(ps, p.Store))
			if elapsed <= ob.Limits.WakeUp {
				continue
			}
			missing, sleeper := "the leader", "follower"
			if p.Leader {
				missing, sleeper = "the last voter of a majority", "leader"
			}
			ob.fail(checkStaleHibernation,
				ob.onsetEvent(elapsed, "%s, which hosts %s of %s, went down",
					phrase.Store(required), missing, phrase.Region(p.Region.GetId())),
				ob.eventNow("the %s on %s is still hibernating", sleeper, phrase.Store(p.Store)))
		}
	})
}

// lastRequiredStore returns the store whose failure must wake a hibernating peer, if there is one:
// that of a follower's leader, or the one with which a leader has lost its majority. down holds the
// time for which each store has been down.
func lastRequiredStore(p event.Peer, down map[world.NodeID]time.Duration) (_ world.NodeID, isDown bool) {
	if !p.Leader {
		_, isDown = down[p.LeaderStore]
		return p.LeaderStore, isDown
	}
	voters := storesOf(xslices.Filter(p.Region.GetPeers(), region.IsVoter))
	failed := xslices.Filter(voters, func(store world.NodeID) bool {
		_, isDown := down[store]
		return isDown
	})
	tolerated := (len(voters) - 1) / 2
	if len(failed) <= tolerated {
		return 0, false
	}
	slices.SortStableFunc(failed, func(a, b world.NodeID) int { return cmp.Compare(down[b], down[a]) })
	return failed[tolerated], true
}

var checkStaleView = newCheck("store missed a merge or removal",
	"Stores and PD promptly learn of merges and peer removals that they missed.")

// A store with a stale view takes part in elections that no peer can win. If PD has a stale view,
// it sends clients to a region that no longer exists.

func init() { register(watchStaleViews) }

// watchStaleViews checks that PD and the stores drop a merged region or a removed peer within
// Limits.PDView and Limits.StalePeer. Time counts only while PD's leader is healthy, and the region
// that holds the keys now has an available leader.
func watchStaleViews(ob *Observer) {
	// staleView identifies a node that still has a merged region or a removed peer.
	type staleView struct {
		node   world.NodeID
		region uint64
		// mergedInto is the region that has absorbed it, or 0 if the peer was removed.
		mergedInto uint64
	}
	since := durationTracker[staleView]{}
	event.On(&ob.polled, func(ps *pollState) {
		pd, known := ps.PDRegions()
		if pd == 0 {
			return
		}
		isAvailable := func(g group) bool {
			_, ok := ps.availableLeader(g)
			return ok && ps.health().IsHealthy(pd) && ps.health().IsSteady(world.DiskImpaired)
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
			description := phrase.Format("%s was merged into %s", phrase.Region(s.region), phrase.Region(s.mergedInto))
			if s.mergedInto == 0 {
				description = phrase.Format("the peer of %s on %s was removed", phrase.Region(s.region), node)
			}
			ob.fail(checkStaleView,
				ob.onsetEvent(elapsed, "%s", description),
				ob.eventNow("%s still has the stale region, although it can reach the region's leader", node))
		}

		for _, id := range known {
			if target := ob.lastMergeTarget(id); target != 0 && isAvailable(ps.group(target)) {
				check(staleView{node: pd, region: id, mergedInto: target}, ob.Limits.PDView)
			}
		}
		for _, p := range ps.peers {
			id := p.Region.GetId()
			target := ob.lastMergeTarget(id)
			g := ps.group(cmp.Or(target, id))
			leader, _ := g.leader()
			obsolete := target != 0 || region.FindPeerByID(leader.Region, p.Peer) == nil
			if !obsolete || !isAvailable(g) || !ps.isFit(p.Store) {
				continue
			}
			if target != 0 && awaitsSnapshot(g, p.Store) {
				continue
			}
			check(staleView{node: p.Store, region: id, mergedInto: target}, ob.Limits.StalePeer)
		}
	})
}

// awaitsSnapshot reports whether a store has a current replica of a region that only a snapshot can
// bring up to date. The store must keep the source of a merge until then, which may take long with
// a limited rate. The checks of the healed cluster demand that the replica catches up.
func awaitsSnapshot(g group, store world.NodeID) bool {
	leader, _ := g.leader()
	return slices.ContainsFunc(g.peers, func(p event.Peer) bool {
		isMember := region.FindPeerByID(leader.Region, p.Peer) != nil
		return p.Store == store && isMember && p.Initialized && p.Last < leader.Truncated
	})
}

// lastMergeTarget follows a region's merges and returns the final target, or 0 if the region was
// not merged.
func (ob *Observer) lastMergeTarget(id uint64) (last uint64) {
	for next := ob.MergeTarget(id); next != 0; next = ob.MergeTarget(next) {
		last = next
	}
	return last
}

var checkStaleWaiters = newCheck("write still pending after a snapshot",
	"When a snapshot replaces a log, writes that wait for its entries complete with an unknown outcome.")

// The snapshot may include the entries that clients are waiting for. The store cannot know whether
// it does, and later log entries reveal nothing about those entries. PD members are exempt, because
// they fail all waiters at the end of the step in which they lose leadership.

func init() { register(watchStaleWaiters) }

// watchStaleWaiters checks that a peer has no pending writes once it has applied a snapshot.
func watchStaleWaiters(ob *Observer) {
	event.On(&ob.SnapshotApplied, func(e event.SnapshotApplied) {
		if ob.View == nil || ob.parent != nil {
			return
		}
		ob.countCheck(checkStaleWaiters)
		id := e.Region.GetId()
		if writes := ob.View.PendingWrites(e.Store, id); writes > 0 {
			ob.fail(checkStaleWaiters,
				untimedEvent("%s accepted writes as leader of %s", phrase.Store(e.Store), phrase.Region(id)),
				ob.eventNow("a snapshot replaced the region's log, but %d writes are still waiting for their entries",
					writes))
		}
	})
}
