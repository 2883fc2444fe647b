package store

import (
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/engine"
	"ordeal/internal/event"
	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/pdpb"
	"ordeal/internal/proto/region"
	"ordeal/raft"
)

// applyConfChange carries out a committed membership change, or rejects it if the region has another epoch than the
// change was made for. Every peer decides alike, by the entry and its region alone.
func (s *membership) applyConfChange(p *peer, e *raft.Entry, pr *proposal) {
	cc, c, fits := s.decodeChange(p, e)
	if e.GetTerm() < p.group.Term() && p.group.IsLeader() {
		s.recordPeerState(p, stateChangeByDeposed)
	}
	if !p.takesChanges() {
		s.recordPeerState(p, stateChangeRefused)
		s.ops.failProposal(p, pr, region.ProposalInMergingMode(p.region.GetId()))
		return
	}
	if !fits {
		s.recordPeerState(p, stateChangeRefused)
		s.ops.failProposal(p, pr, region.EpochNotMatch(p.region))
		return
	}
	r := changed(p.region, c)
	if !p.member() {
		// The leader that made this change had applied the earlier one, and a disk that has the later change has the
		// earlier one too. So this peer's vote is not needed any more.
		s.destroyWithData(p, r, "its region has changed again since it was removed")
		return
	}
	m := region.FindPeerByID(r, p.meta.GetId())
	if m == nil && p.meta.GetRole() == metapb.PeerRole_Voter && region.Voters(p.region) == 2 {
		s.recordPeerState(p, stateSecondVoterLeaves)
		s.leave(p, r)
		return
	}
	s.tellChange(p, c, cc, e, m == nil)
	now := p.group.ApplyConfChange(cc)
	if m == nil {
		s.destroyWithData(p, r, "it was removed from its region")
		return
	}
	if is, want := raft.FormatConf(now), raft.FormatConf(confState(r, m, now.GetAutoLeave())); is != want {
		panic(fmt.Sprintf("store %d %s: its group has %s, want %s", s.cfg.StoreID, region.Format(r), is, want))
	}
	p.meta = m
	s.setRegion(p, r)
	p.changed = s.turn.nextBarrier()
	for _, one := range c.GetChanges() {
		delete(p.lastContact, one.GetPeer().GetId())
	}
	s.applier.answerAdmin(p, pr, &ordealpb.AdminResponse{Regions: []*metapb.Region{r}})
	if p.group.IsLeader() {
		s.pd.heartbeatRegion(p)
	}
}

// tellChange reports a membership change that is about to take effect; gone says that it removes the peer itself.
func (s *membership) tellChange(p *peer, c *ordealpb.ChangePeerV2Request, cc raft.ConfChange, e *raft.Entry, gone bool) {
	if s.snapshots.sends(p) {
		s.recordPeerState(p, stateSnapshotWhileChanging)
	}
	if !gone && slices.ContainsFunc(c.GetChanges(), func(one *ordealpb.ChangePeerRequest) bool {
		return one.GetChangeType() == pdpb.ConfChangeType_RemoveNode
	}) {
		s.recordPeerState(p, stateRemovalApplied)
	}
	switch {
	case gone && p.group.IsLeader():
		s.recordPeerState(p, stateLeaderRemoved)
	case cc.EntersJoint():
		p.jointTerm = e.GetTerm()
		s.recordPeerState(p, stateJoint)
	case cc.Leaves() && p.jointTerm != 0 && p.jointTerm != e.GetTerm():
		s.recordPeerState(p, stateJointLeftByOther)
	}
}

// decodeChange reads a membership change and says whether it fits the region. The library writes the change that leaves
// a joint configuration automatically, without an epoch. It fits any joint configuration: the leader that wrote it had
// applied that one, and no other can be entered before it is left.
func (s *membership) decodeChange(p *peer, e *raft.Entry) (cc raft.ConfChange, c *ordealpb.ChangePeerV2Request, fits bool) {
	cc, err := raft.DecodeConfChange(e)
	if err == nil && cc.Leaves() && len(cc.Context) == 0 {
		return cc, &ordealpb.ChangePeerV2Request{}, region.Joint(p.region)
	}
	cmd := &ordealpb.Command{}
	if err == nil {
		err = proto.Unmarshal(cc.Context, cmd)
	}
	c = cmd.GetAdmin().GetChangePeerV2()
	if err != nil || c == nil {
		panic(fmt.Sprintf("store %d %s: conf change at %d can't be read: %v",
			s.cfg.StoreID, region.Format(p.region), e.GetIndex(), err))
	}
	return cc, c, region.CheckEpoch(cmd.GetEpoch(), p.region.GetRegionEpoch(), true, false)
}

// leave handles the removal of the second of two voters. This peer knows that its removal is committed, but the
// remaining voter may not know it yet, or forget it in a crash, and then needs this one's vote. So this peer stays in
// the group as it was, although its region no longer includes it. That is safe, since whatever it takes part in needs
// the other voter as well. It transfers leadership if it leads, and answers no requests. It is destroyed once the other
// voter or PD says that it is removed, or the log has a later membership change: all of that is durable elsewhere.
//
// In a larger region the remaining peers are a majority of the former voters, and don't need the removed one.
func (s *membership) leave(p *peer, r *metapb.Region) {
	s.setRegion(p, r)
	s.handOver(p)
}

// handOver lets a leader that is leaving transfer leadership to a remaining voter.
func (s *membership) handOver(p *peer) {
	for _, m := range p.region.GetPeers() {
		if region.Votes(m) && s.transferLeader(p, m) == nil { // if it is refused, the next tick tries again
			s.recordPeerState(p, stateLeaverLeads)
		}
	}
}

// destroyWithData removes a peer and its data from this store and leaves a tombstone. r is the region in which the peer
// is known to be missing.
func (s *Store) destroyWithData(p *peer, r *metapb.Region, why string) {
	s.cfg.Events.PeerRemoved.Tell(event.PeerRemoved{
		Store: s.id(), Region: p.region.GetId(), ConfVer: r.GetRegionEpoch().GetConfVer(),
	})
	s.ops.failAll(p, why)
	if p.initialised() {
		lo, hi := engine.DataRange(p.region.GetStartKey(), p.region.GetEndKey())
		s.batch.DeleteRange(lo, hi)
	}
	s.destroyPeer(p, r.GetRegionEpoch(), nil)
	// The overlay does not know of deleted data: later reads of this turn must not see them.
	s.commit()
	s.at(crashAfterDestroy, p.region.GetId())
}

// createByMessage creates an uninitialised peer that a message is addressed to, or returns nil.
func (s *Store) createByMessage(m *ordealpb.RaftMessage, kind raft.Kind) *peer {
	id, to := m.GetRegionId(), m.GetToPeer()
	if kind != raft.KindVote && kind != raft.KindHeartbeat {
		return nil
	}
	if to.GetId() <= s.tombstones[id] {
		return nil
	}
	// A newer peer of its region proves that a quarantined one is not needed any more.
	if o := s.quarantines.find(id); o != nil && !s.quarantines.purge(o) {
		return nil
	}
	if s.ranges.overlapping(id, m.GetStartKey(), m.GetEndKey()) != nil {
		// The sender has probably applied a split that this store has not. Its vote request is kept, or the new region
		// would wait for another election timeout.
		if kind == raft.KindVote {
			s.splits.keepVote(m)
		}
		return nil
	}
	s.splits.takeVote(id)
	p, err := s.openPeer(&metapb.Region{Id: id}, to)
	if err != nil {
		panic(fmt.Sprintf("store %d: create peer %d of region %d: %v", s.cfg.StoreID, to.GetId(), id, err))
	}
	p.creator = &metapb.Region{
		Id: id, RegionEpoch: m.GetRegionEpoch(), StartKey: m.GetStartKey(), EndKey: m.GetEndKey(),
	}
	s.recordPeerState(p, statePeerByMessage)
	s.addPeer(p)
	s.cfg.Events.PeerCreated.Tell(event.PeerCreated{Store: s.id(), Region: id, Peer: to.GetId()})
	return p
}
