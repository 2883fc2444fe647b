package store

import (
	"slices"

	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
	"ordeal/raft"
)

// applyConfChange applies a committed membership change, or rejects it if the region's epoch has
// changed since the proposal. The decision depends only on the entry and the region, so all peers
// agree.
func (s *membership) applyConfChange(p *peer, e *raft.Entry, pr *proposal) {
	cc, c, epochMatches := s.decodeChange(p, e)
	if e.GetTerm() < p.group.Term() && p.group.IsLeader() {
		s.store().recordPeerState(p, stateConfChangeInherited)
	}
	// Either of the next two checks would suffice. Freezing increments conf_ver, and nothing else can do
	// that before this entry, because only one change is pending at a time.
	if !p.acceptsConfChanges() {
		s.ops.failProposal(p, pr, region.ProposalInMergingMode(p.region.GetId()))
		return
	}
	if !epochMatches {
		s.ops.failProposal(p, pr, region.EpochNotMatch(p.region))
		return
	}

	r := regionAfterChange(p.region, c)
	if !p.isMember() {
		// The leader that proposed this change had already applied the earlier change that removed
		// this peer, and any log that contains this change also contains that removal. This peer's
		// vote is therefore no longer needed.
		s.store().destroyWithData(p, r, "membership changed again after the peer was removed")
		return
	}
	// m is nil if the change removes this peer.
	m := region.FindPeerByID(r, p.meta.GetId())
	if m == nil && isOneOfTwoVoters(p.region, p.meta) {
		s.store().recordPeerState(p, stateSecondVoterRemoved)
		s.lingerAfterRemoval(p, r)
		return
	}

	s.recordChange(p, c, cc, m == nil)
	lingering := p.lingeringAfter(r)
	conf := p.group.ApplyConfChange(cc)
	if m == nil {
		s.store().destroyWithData(p, r, "peer was removed from its region")
		return
	}

	// The library and the descriptor track the membership separately. A restart derives the
	// configuration from the descriptor, so the two must agree.
	got := raft.FormatConf(conf)
	want := raft.FormatConf(confState(r, m, conf.GetAutoLeave()))
	s.store().assert(p, got == want, "raft configuration is %s, want %s", got, want)

	p.meta = m
	s.store().setRegion(p, r)
	p.confChangeBarrier = s.turn.nextBarrier()
	for _, one := range c.GetChanges() {
		delete(p.lastContact, one.GetPeer().GetId())
	}
	s.applier.replyToProposal(p, pr, &ordealpb.AdminResponse{Regions: []*metapb.Region{r}})
	s.pd.heartbeatRegion(p)
	for _, removed := range lingering {
		s.transport.notifyOfRemoval(p, removed)
	}
}

// lingeringAfter returns the peers that the entry being applied removes, and that will not destroy
// themselves. after is the region with the change. Such a peer has not acknowledged the entry, or flow
// control has kept its commit from the peer, or it is one of two voters; see lingerAfterRemoval. Without
// a notice from the leader p, it would keep its data until a timeout made it campaign or query PD.
func (p *peer) lingeringAfter(after *metapb.Region) (lingering []*metapb.Peer) {
	if !p.group.IsLeader() {
		return nil
	}
	for _, f := range p.group.Followers() {
		m := region.FindPeerByID(p.region, f.Peer)
		if m == nil || region.FindPeerByID(after, f.Peer) != nil {
			continue
		}
		if f.Match < p.applied.Index || f.Paused || isOneOfTwoVoters(p.region, m) {
			lingering = append(lingering, m)
		}
	}
	return lingering
}

// isOneOfTwoVoters reports whether m is a voter of r, which has exactly one other.
func isOneOfTwoVoters(r *metapb.Region, m *metapb.Peer) bool {
	return m.GetRole() == metapb.PeerRole_Voter && region.CountVoters(r) == 2
}

// recordChange records the coverage states of a membership change that is about to be applied.
// removed is set if the change removes this peer.
func (s *membership) recordChange(p *peer, c *ordealpb.ChangePeerV2Request, cc raft.ConfChange, removed bool) {
	removesPeer := func(one *ordealpb.ChangePeerRequest) bool {
		return one.GetChangeType() == pdpb.ConfChangeType_RemoveNode
	}
	if !removed && slices.ContainsFunc(c.GetChanges(), removesPeer) {
		s.store().recordPeerState(p, stateRemovalApplied)
	}
	switch {
	case removed && p.group.IsLeader():
		s.store().recordPeerState(p, stateLeaderRemoved)
	case cc.EntersJoint():
		s.store().recordPeerState(p, stateJoint)
	}
}

// decodeChange decodes a membership change and reports whether the change matches the region's
// epoch. The auto-leave change that the Raft library writes has no epoch, and matches any joint
// configuration. This is safe because the leader that wrote the change had applied that joint
// configuration, and no other can be entered until that one has been left.
func (s *membership) decodeChange(
	p *peer, e *raft.Entry,
) (cc raft.ConfChange, c *ordealpb.ChangePeerV2Request, epochMatches bool) {
	cc = raft.DecodeConfChange(e)
	if cc.LeavesJoint() && len(cc.Context) == 0 {
		return cc, &ordealpb.ChangePeerV2Request{}, region.IsJoint(p.region)
	}
	cmd := wire.MustDecode[ordealpb.Command](cc.Context)
	c = cmd.GetAdmin().GetChangePeerV2()
	s.store().assert(p, c != nil, "conf change at index %d has no request", e.GetIndex())
	return cc, c, p.matchesConfVer(cmd.GetEpoch())
}

// lingerAfterRemoval handles this peer's removal from a region with two voters. The remaining voter
// may not yet know that the removal is committed, or may lose that knowledge in a crash, and would
// then need this peer's vote. This peer therefore stays in the Raft group although the region no
// longer includes it. That is safe because every quorum also includes the other voter.
//
// The lingering peer transfers leadership if it is the leader, and serves no requests. It is
// destroyed once the other voter or PD confirms the removal, or once its log contains a later
// membership change. Each of these events proves that the removal is durable elsewhere.
//
// In a larger region, the remaining peers are a majority of the former voters and do not need the
// removed peer.
func (s *membership) lingerAfterRemoval(p *peer, r *metapb.Region) {
	s.store().setRegion(p, r)
	s.transferFromRemoved(p)
}
