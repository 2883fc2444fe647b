package store

import (
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/raft"
)

// A region's Raft configuration is derived from the roles of its peers, as in TiKV:
//
//	role           votes in old  votes in new configuration
//	Voter          yes           yes
//	Learner        no            no
//	IncomingVoter  no            yes
//	DemotingVoter  yes           no, becomes a learner
//
// The last two roles exist only in a joint configuration. A joint change demotes a voter rather
// than removing it: the peer remains as a learner and is removed by a later change. conf_ver
// increases by the number of changes when they are applied, and by the number of peers whose role
// becomes final when a joint configuration is left.

// confState returns the Raft configuration of region r as seen by the given peer. A peer that is
// leaving the region remains a voter.
func confState(r *metapb.Region, self *metapb.Peer, autoLeave bool) *raft.ConfState {
	cs := &raft.ConfState{}
	joint := region.IsJoint(r)
	for _, m := range r.GetPeers() {
		role := m.GetRole()
		id := m.GetId()
		if region.IsVoter(m) {
			cs.Voters = append(cs.Voters, id)
		}
		if joint && (role == metapb.PeerRole_Voter || role == metapb.PeerRole_DemotingVoter) {
			cs.VotersOutgoing = append(cs.VotersOutgoing, id)
		}
		switch role {
		case metapb.PeerRole_Learner:
			cs.Learners = append(cs.Learners, id)
		case metapb.PeerRole_DemotingVoter:
			cs.LearnersNext = append(cs.LearnersNext, id)
		}
	}
	// The peer was removed, but its vote may still be needed; see lingerAfterRemoval.
	if len(r.GetPeers()) > 0 && region.FindPeerByID(r, self.GetId()) == nil {
		cs.Voters = append(cs.Voters, self.GetId())
	}
	if joint && autoLeave {
		cs.AutoLeave = new(true)
	}
	return cs
}

// toRaftConfChange converts a request to a raft.ConfChange.
func toRaftConfChange(c *ordealpb.ChangePeerV2Request) raft.ConfChange {
	cc := raft.ConfChange{ExplicitLeave: c.GetExplicitLeave()}
	for _, one := range c.GetChanges() {
		cc.Changes = append(cc.Changes, raft.PeerChange{
			Change: toRaftChangeType(one.GetChangeType()),
			Peer:   one.GetPeer().GetId(),
		})
	}
	return cc
}

// toRaftChangeType converts a change type. The protocol and the library number the types
// differently.
func toRaftChangeType(t pdpb.ConfChangeType) raft.Change {
	switch t {
	case pdpb.ConfChangeType_RemoveNode:
		return raft.Remove
	case pdpb.ConfChangeType_AddLearnerNode:
		return raft.AddLearner
	}
	return raft.AddVoter
}

// regionAfterChange returns a copy of r with c applied. validateChanges must have accepted c at r's
// epoch.
func regionAfterChange(r *metapb.Region, c *ordealpb.ChangePeerV2Request) *metapb.Region {
	if len(c.GetChanges()) == 0 {
		return regionAfterLeaveJoint(r)
	}
	r = region.Clone(r)
	joint := toRaftConfChange(c).EntersJoint()
	for _, one := range c.GetChanges() {
		applyPeerChange(r, one, joint)
	}
	r.RegionEpoch.ConfVer += uint64(len(c.GetChanges()))
	return r
}

// applyPeerChange applies one change to r in place. joint is set if the change is part of one that
// enters a joint configuration. The caller updates the epoch.
func applyPeerChange(r *metapb.Region, c *ordealpb.ChangePeerRequest, joint bool) {
	if c.GetChangeType() == pdpb.ConfChangeType_RemoveNode {
		region.RemovePeer(r, c.GetPeer().GetStoreId())
		return
	}
	m := region.FindPeer(r, c.GetPeer().GetStoreId())
	added := m == nil
	if added {
		m = &metapb.Peer{Id: c.GetPeer().GetId(), StoreId: c.GetPeer().GetStoreId()}
		r.Peers = append(r.Peers, m)
	}
	switch {
	case c.GetChangeType() == pdpb.ConfChangeType_AddNode && joint:
		m.Role = metapb.PeerRole_IncomingVoter
	case c.GetChangeType() == pdpb.ConfChangeType_AddNode:
		m.Role = metapb.PeerRole_Voter
	case joint && !added:
		m.Role = metapb.PeerRole_DemotingVoter
	default:
		m.Role = metapb.PeerRole_Learner
	}
}

// regionAfterLeaveJoint returns a copy of r after leaving its joint configuration.
func regionAfterLeaveJoint(r *metapb.Region) *metapb.Region {
	r = region.Clone(r)
	for _, m := range r.GetPeers() {
		switch m.GetRole() {
		case metapb.PeerRole_IncomingVoter:
			m.Role = metapb.PeerRole_Voter
		case metapb.PeerRole_DemotingVoter:
			m.Role = metapb.PeerRole_Learner
		default:
			continue
		}
		r.RegionEpoch.ConfVer++
	}
	return r
}
