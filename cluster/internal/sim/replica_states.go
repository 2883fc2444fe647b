package sim

import (
	"ordeal/internal/event"
	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/region"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// ReplicaStates implements target.ReplicaWatch.
func (c *Sim) ReplicaStates(store world.NodeID, id uint64) []target.ReplicaState {
	known := c.changesOf(id)
	status, exists := c.peerStatus(store, id)
	if !exists {
		if !c.Up(store) && region.FindPeer(known.newest, uint64(store)) != nil {
			return []target.ReplicaState{target.ReplicaDown}
		}
		return nil
	}
	leader, _ := c.peerStatus(known.leader, id)
	return statesOfReplica(store, status, leader, known)
}

// peerStatus returns the status of a running store's peer of a region, if it has one.
func (c *Sim) peerStatus(storeID world.NodeID, region uint64) (status event.PeerStatus, ok bool) {
	s := c.store(storeID)
	if s == nil || s.store == nil || !c.World.Up(storeID) {
		return status, false
	}
	status, ok = s.store.PeerStatus(region)
	status.Restarted = status.Restarted && s.downSince > 0 // the first start is no restart
	return status, ok
}

// statesOfReplica returns the unusual states of the replica r on a store. A replica cannot know
// that it is behind, so some states compare it with the region's most advanced replicas, and with
// its latest leader. The status of that leader is zero if it is gone.
func statesOfReplica(
	store world.NodeID, r, leader event.PeerStatus, known *regionChanges,
) (states []target.ReplicaState) {
	add := func(state target.ReplicaState, holds bool) {
		if holds {
			states = append(states, state)
		}
	}
	initialized := len(r.Region.GetPeers()) > 0
	role := region.FindPeerByID(r.Region, r.Peer).GetRole()
	epoch := r.Region.GetRegionEpoch()
	ledLastTerm := known.lastTermLed[store] == r.LastTerm

	add(target.ReplicaUninitialized, !initialized)
	add(target.ReplicaLearner, role == metapb.PeerRole_Learner)
	add(target.ReplicaPromoting, role == metapb.PeerRole_IncomingVoter)
	add(target.ReplicaDemoting, role == metapb.PeerRole_DemotingVoter)
	add(target.ReplicaRemoved, region.FindPeerByID(known.newest, r.Peer) == nil)
	add(target.ReplicaFrozen, r.Frozen)
	add(target.ReplicaMissedConf, initialized && epoch.GetConfVer() < known.confChangeAt)
	add(target.ReplicaMissedSplit, initialized && epoch.GetVersion() < known.splitAt)
	add(target.ReplicaMissedMerge, initialized && epoch.GetVersion() < known.mergeAt)

	add(target.ReplicaLagging, initialized && r.Last+1 < leader.Commit)
	add(target.ReplicaOutrun, initialized && r.Last < leader.Truncated)
	add(target.ReplicaSending, r.Sending)
	add(target.ReplicaReceiving, r.Receiving)
	add(target.ReplicaApplyHeld, r.ApplyHeld)
	add(target.ReplicaHibernating, r.Hibernating)
	add(target.ReplicaCandidate, r.Candidate)
	add(target.ReplicaDeposed, ledLastTerm && r.LastTerm < known.lastTermLed[known.leader] && r.Last > r.Commit)
	add(target.ReplicaNewLeader, r.NewLeader)
	add(target.ReplicaTransferring, r.Transferring)
	add(target.ReplicaReading, r.Reading)

	add(target.ReplicaRestarted, r.Restarted)
	add(target.ReplicaSyncing, r.SlowSync)
	add(target.ReplicaDiskLow, r.DiskLow)
	return states
}
