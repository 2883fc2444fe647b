package invariants

import (
	"cmp"
	"fmt"

	"ordeal/cluster/internal/names"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/xslices"
)

// entersJoint reports whether a nonempty change enters a joint configuration.
func entersJoint(c *ordealpb.ChangePeerV2Request) bool {
	return len(c.GetChanges()) > 1 || c.GetExplicitLeave()
}

// isOutgoingVoter reports whether m votes in the old half of a configuration. Unless that is joint,
// the halves are equal.
func isOutgoingVoter(m *metapb.Peer) bool {
	return m.GetRole() == metapb.PeerRole_Voter || m.GetRole() == metapb.PeerRole_DemotingVoter
}

// roleOf returns the role of a peer, given the halves of the configuration in which it votes.
func roleOf(outgoing, incoming bool) metapb.PeerRole {
	switch {
	case outgoing && incoming:
		return metapb.PeerRole_Voter
	case outgoing:
		return metapb.PeerRole_DemotingVoter
	case incoming:
		return metapb.PeerRole_IncomingVoter
	}
	return metapb.PeerRole_Learner
}

// afterConfChange returns the descriptor that results from a membership change.
func afterConfChange(desc *metapb.Region, c *ordealpb.ChangePeerV2Request) *metapb.Region {
	next := region.Clone(desc)
	// The only valid change of a joint configuration leaves it.
	for _, m := range next.GetPeers() {
		if votes := region.IsVoter(m); votes != isOutgoingVoter(m) {
			m.Role = roleOf(votes, votes)
			next.RegionEpoch.ConfVer++
		}
	}
	for _, change := range c.GetChanges() {
		next.RegionEpoch.ConfVer++
		store := change.GetPeer().GetStoreId()
		if change.GetChangeType() == pdpb.ConfChangeType_RemoveNode {
			region.RemovePeer(next, store)
			continue
		}
		m := region.FindPeer(next, store)
		if m == nil {
			m = &metapb.Peer{Id: change.GetPeer().GetId(), StoreId: store, Role: metapb.PeerRole_Learner}
			next.Peers = append(next.Peers, m)
		}
		incoming := change.GetChangeType() == pdpb.ConfChangeType_AddNode
		outgoing := incoming
		if entersJoint(c) {
			outgoing = isOutgoingVoter(m)
		}
		m.Role = roleOf(outgoing, incoming)
	}
	return next
}

// objectToConfChange returns the reason that the leader r must not propose c, or "".
func (pc *preconditions) objectToConfChange(r *replica, c *ordealpb.ChangePeerV2Request) string {
	if objection := objectToInvalidChange(r.region, c); objection != "" {
		return objection
	}
	next := afterConfChange(r.region, c)
	self := region.FindPeerByID(next, r.self().GetId())
	switch {
	case r.confChange.term == pc.term(r) && r.confChange.index > r.applied.index:
		return fmt.Sprintf("the change at index %d is pending", r.confChange.index)
	case self == nil || !region.IsVoter(self):
		return "the leader would lose its vote"
	}
	return cmp.Or(pc.objectToNewLeader(r), pc.objectToVoters(r, next))
}

// objectToInvalidChange returns the reason that no leader may ever apply c to desc, or "".
func objectToInvalidChange(desc *metapb.Region, c *ordealpb.ChangePeerV2Request) string {
	next := afterConfChange(desc, c)
	leaves := len(c.GetChanges()) == 0
	switch {
	case leaves != region.IsJoint(desc):
		return "an empty change is required in a joint configuration, and invalid outside of one"
	case !leaves && entersJoint(c) && !region.IsJoint(next):
		return "the joint change leaves no peer in a joint role"
	case region.CountVoters(next) == 0:
		return "no voter would remain"
	case max(len(c.GetChanges()), len(next.GetPeers())) > region.PeersMax:
		return fmt.Sprintf("the change involves more than %d peers", region.PeersMax)
	}
	return objectToPeerChanges(desc, c)
}

// objectToPeerChanges returns the reason that one of the changes in c does not fit desc, or "".
func objectToPeerChanges(desc *metapb.Region, c *ordealpb.ChangePeerV2Request) string {
	for _, change := range c.GetChanges() {
		m := change.GetPeer()
		old := region.FindPeer(desc, m.GetStoreId())
		mentions := xslices.Count(c.GetChanges(), func(other *ordealpb.ChangePeerRequest) bool {
			return other.GetPeer().GetId() == m.GetId() || other.GetPeer().GetStoreId() == m.GetStoreId()
		})
		removes := change.GetChangeType() == pdpb.ConfChangeType_RemoveNode
		votes := change.GetChangeType() == pdpb.ConfChangeType_AddNode
		switch {
		case m.GetId() == 0 || m.GetStoreId() == 0:
			return "a peer lacks an ID or a store"
		case mentions > 1 || old != region.FindPeerByID(desc, m.GetId()):
			return fmt.Sprintf("peer %d shares its ID or its store with another peer or change", m.GetId())
		case removes && old == nil:
			return fmt.Sprintf("peer %d is not a member", m.GetId())
		case removes && entersJoint(c) && region.IsVoter(old):
			return fmt.Sprintf("voter %d must be demoted before a joint change removes it", m.GetId())
		case !removes && old != nil && region.IsVoter(old) == votes:
			return fmt.Sprintf("peer %d already has that role", m.GetId())
		}
	}
	return ""
}

// objectToVoters objects if the membership next would depend on peers that the leader r must know
// to be unhealthy.
func (pc *preconditions) objectToVoters(r *replica, next *metapb.Region) string {
	mayBeHealthy := func(m *metapb.Peer) bool {
		e := pc.extentOf(next.GetId(), m)
		followsLog := e.peer >= m.GetId() && e.last >= r.truncated
		return followsLog && !r.quarantined[m.GetId()]
	}
	for _, m := range next.GetPeers() {
		wasLearner := region.FindPeerByID(r.region, m.GetId()).GetRole() == metapb.PeerRole_Learner
		if wasLearner && region.IsVoter(m) && !mayBeHealthy(m) {
			return fmt.Sprintf("learner %d is quarantined or in need of a snapshot", m.GetId())
		}
	}
	// A sole voter may add a second one, which cannot have any data yet.
	soleVoter := region.CountVoters(r.region) == 1 && !region.IsJoint(next)
	if !soleVoter && !hasQuorum(next, mayBeHealthy) {
		return "no healthy quorum would remain in " + names.Describe(next)
	}
	return ""
}

// hasQuorum reports whether the peers that satisfy counts are a majority of both halves of desc.
func hasQuorum(desc *metapb.Region, counts func(*metapb.Peer) bool) bool {
	incoming := xslices.Filter(desc.GetPeers(), region.IsVoter)
	outgoing := xslices.Filter(desc.GetPeers(), isOutgoingVoter)
	return xslices.Count(incoming, counts) > len(incoming)/2 && xslices.Count(outgoing, counts) > len(outgoing)/2
}
