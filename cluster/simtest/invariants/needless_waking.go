package invariants

import (
	"slices"
	"time"

	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/phrase"
	"ordeal/raft"
	"ordeal/world"
)

var checkAwakeForDeadStore = newCheck("dead store keeps a region awake",
	"An idle region hibernates even while the stores of a minority of its replicas are down.")

func init() { register(watchAwakeForDeadStore) }

// watchAwakeForDeadStore checks that a leader hibernates within Limits.Hibernation if the only thing
// that it lacks is a replica on a store that is down.
func watchAwakeForDeadStore(ob *Observer) {
	activity := countActivity(ob)
	// idleLeader changes whenever the leader has had a reason to stay awake.
	type idleLeader struct{ region, term, last, activity uint64 }
	since := durationTracker[idleLeader]{}
	event.On(&ob.polled, func(ps *pollState) {
		down := ps.Down()
		if ob.Limits.Hibernation == 0 || len(down) == 0 || !ps.health().IsSteady() {
			return
		}
		pd, _ := ps.PDRegions()
		for _, g := range ps.groups {
			leader, isAvailable := ps.availableLeader(g)
			if !isAvailable || pd == 0 || !ps.health().IsHealthy(pd) {
				continue
			}
			dead := ps.onlyObstacleToHibernation(g, leader, down)
			if dead == 0 {
				continue
			}
			ob.countCheck(checkAwakeForDeadStore)
			if leader.Hibernating {
				continue
			}
			elapsed := since.observe(ps, idleLeader{g.region, leader.Term, leader.Last, activity[g.region]})
			if min(elapsed, down[dead]) > ob.Limits.Hibernation {
				ob.fail(checkAwakeForDeadStore,
					ob.onsetEvent(elapsed, "%s became idle, with a replica on %s, which was down",
						phrase.Region(g.region), phrase.Store(dead)),
					ob.eventNow("its leader on %s is still awake", phrase.Store(leader.Store)))
			}
		}
	})
}

// countActivity returns a map that counts, by region, the events that may postpone a hibernation:
// requests, commands of PD, wake-ups, and the requests of other peers for votes or reads.
func countActivity(ob *Observer) map[uint64]uint64 {
	activity := map[uint64]uint64{}
	event.On(&ob.RequestStarted, func(e event.RequestStarted) { activity[e.Context.GetRegionId()]++ })
	event.On(&ob.RequestFailed, func(e event.RequestFailed) { activity[wire.Context(e.Request).GetRegionId()]++ })
	event.On(&ob.Woke, func(e event.Hibernation) {
		if e.Leader {
			activity[e.Region]++
		}
	})
	event.On(&ob.PacketReceived, func(e event.PacketReceived) {
		if command := e.Packet.GetPd().GetRegionHeartbeat(); command != nil {
			activity[command.GetRegionId()]++
		}
	})
	event.On(&ob.MessageAccepted, func(e event.PeerMessage) {
		if kind := raft.KindOf(e.Raft.(*raft.Message)); kind == raft.KindVote || kind == raft.KindReadIndex {
			activity[e.Envelope.GetRegionId()]++
		}
	})
	return activity
}

// onlyObstacleToHibernation returns the member's store that went down last, if all other members of
// a leader's region are fit and have no work left. Otherwise it returns 0.
func (ps *pollState) onlyObstacleToHibernation(
	g group, leader event.Peer, down map[world.NodeID]time.Duration,
) (dead world.NodeID) {
	if leader.SizeCheckPending || leader.AwaitsFollower || leader.PendingWrites > 0 {
		return 0
	}
	for _, m := range leader.Region.GetPeers() {
		store := world.NodeID(m.GetStoreId())
		if downFor, isDown := down[store]; isDown {
			if dead == 0 || downFor < down[dead] {
				dead = store
			}
			continue
		}
		isIdle := func(p event.Peer) bool {
			return p.Peer == m.GetId() && p.Applied == leader.Last && !p.Merging
		}
		if !slices.ContainsFunc(g.peers, isIdle) || !ps.isFit(store) {
			return 0
		}
	}
	if region.FindPeerByID(leader.Region, leader.Peer) == nil {
		return 0 // a removed leader is about to hand over
	}
	return dead
}
