package store

import (
	"errors"
	"fmt"
	"slices"

	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/xslices"
	"ordeal/raft"
)

// membership handles membership changes and leader transfers.
type membership struct {
	*shared
	// handOvers counts the transfers that handOver has started.
	handOvers int `restart:"volatile"`
}

// proposeConfChange validates and proposes a membership change. It returns a permanent error for an
// invalid change, and a retryable regionError for a change that cannot be made yet. req is nil if
// no client waits for the change. A request without changes leaves a joint configuration.
func (s *membership) proposeConfChange(p *peer, c *ordealpb.ChangePeerV2Request, req *request) error {
	if !p.acceptsConfChanges() {
		return regionError{err: region.ProposalInMergingMode(p.region.GetId())}
	}
	if err := validateChanges(p.region, c); err != nil {
		return fmt.Errorf("change peer: %w in %s", err, region.Format(p.region))
	}
	if reason := s.confChangeDelayReason(p, c); reason != "" {
		return regionError{err: region.ServerIsBusy(reason)}
	}
	if s.store().evalFailpoint(errorConfChange, p.region.GetId()) {
		return regionError{err: region.ServerIsBusy("conf change failed at failpoint")}
	}

	cmd := adminCommand(p.region.GetRegionEpoch(), c)
	cc := toRaftConfChange(c)
	cc.Context = wire.Marshal(cmd)
	s.nextToken++
	if err := p.group.ProposeConfChange(s.nextToken, cc); err != nil {
		return regionError{err: s.ops.groupError(p, err)}
	}
	if region.CountVoters(p.region) == 2 && region.CountVoters(regionAfterChange(p.region, c)) == 1 {
		s.store().recordPeerState(p, stateSecondVoterRemoving)
	}
	p.retention.proposedLagMax = s.logs.promoteLagMax(p)
	p.unindexed = append(p.unindexed, proposal{token: s.nextToken, admin: req})
	s.store().markReady(p)
	return nil
}

// validateChanges returns an error if c is invalid for r. The result depends only on r and c, so it
// holds on every replica that applies c at the same epoch.
func validateChanges(r *metapb.Region, c *ordealpb.ChangePeerV2Request) error {
	cc := toRaftConfChange(c)
	joint := region.IsJoint(r)
	switch {
	case cc.LeavesJoint() && !joint:
		return errors.New("no joint configuration to leave")
	case cc.LeavesJoint():
		return nil
	case joint:
		return errors.New("must leave the joint configuration first")
	case len(cc.Changes) > region.PeersMax:
		return errors.New("too many changes at once")
	}

	// voting records whether any change concerns a current or future voter.
	voting := false
	for i, one := range c.GetChanges() {
		for _, other := range c.GetChanges()[:i] {
			a, b := one.GetPeer(), other.GetPeer()
			if a.GetStoreId() == b.GetStoreId() || a.GetId() == b.GetId() {
				return errors.New("multiple changes for the same peer or store")
			}
		}
		if err := validateChange(r, one, cc.EntersJoint()); err != nil {
			return err
		}
		existing := region.FindPeer(r, one.GetPeer().GetStoreId())
		isVoter := existing != nil && region.IsVoter(existing)
		if isVoter || one.GetChangeType() == pdpb.ConfChangeType_AddNode {
			voting = true
		}
	}

	after := regionAfterChange(r, c)
	switch {
	case cc.EntersJoint() && !voting:
		// No peer's role would indicate that the configuration is joint.
		return errors.New("joint change must change a voter")
	case region.CountVoters(after) == 0:
		return errors.New("cannot remove the last voter")
	case len(after.GetPeers()) > region.PeersMax:
		return errors.New("too many peers")
	}
	return nil
}

// validateChange returns an error if a single change is invalid for r. joint is set if the change
// is part of one that enters a joint configuration.
func validateChange(r *metapb.Region, c *ordealpb.ChangePeerRequest, joint bool) error {
	id := c.GetPeer().GetId()
	existing := region.FindPeer(r, c.GetPeer().GetStoreId())
	if c.GetChangeType() == pdpb.ConfChangeType_RemoveNode {
		switch {
		case existing == nil || existing.GetId() != id:
			return errors.New("no such peer to remove")
		case joint && region.IsVoter(existing):
			return errors.New("joint change cannot remove a voter (demote it first)")
		}
		return nil
	}
	wantsVote := c.GetChangeType() == pdpb.ConfChangeType_AddNode
	switch {
	case id == 0 || c.GetPeer().GetStoreId() == 0:
		return errors.New("new peer must have an ID and a store ID")
	case existing != nil && existing.GetId() != id:
		return errors.New("store already has a different peer")
	case existing != nil && region.IsVoter(existing) == wantsVote:
		return errors.New("peer already exists")
	case existing == nil && region.FindPeerByID(r, id) != nil:
		return errors.New("peer already exists on another store")
	}
	return nil
}

// confChangeDelayReason returns the reason that a valid change must wait, or "" if it need not. A
// change waits in three cases:
//   - It removes or demotes the leader, which must first transfer leadership.
//   - It promotes a lagging learner.
//   - The old or the new configuration would lack a healthy majority.
func (s *membership) confChangeDelayReason(p *peer, c *ordealpb.ChangePeerV2Request) string {
	after := regionAfterChange(p.region, c)
	self := region.FindPeerByID(after, p.meta.GetId())
	// The check that p is a voter is redundant: a learner does not lead, and a demoting leader can
	// only leave its joint configuration, which finishesDemotion covers.
	losesVote := region.IsVoter(p.meta) && (self == nil || !region.IsVoter(self))
	finishesDemotion := len(c.GetChanges()) == 0 && p.meta.GetRole() == metapb.PeerRole_DemotingVoter
	if losesVote || finishesDemotion {
		return s.transferBeforeRemoval(p, after)
	}

	followers := map[uint64]raft.PeerProgress{}
	for _, f := range p.group.Followers() {
		followers[f.Peer] = f
	}
	for _, one := range c.GetChanges() {
		m := region.FindPeerByID(p.region, one.GetPeer().GetId())
		if m == nil || one.GetChangeType() != pdpb.ConfChangeType_AddNode {
			continue
		}
		f := followers[m.GetId()]
		if !s.isHealthyFollower(p, f) || f.Match+s.logs.promoteLagMax(p) < p.group.LastIndex() {
			return fmt.Sprintf("learner %s has not caught up", region.FormatPeer(m))
		}
		// A quarantined peer notifies the leader, but that message may be lost, and a sole voter
		// would then promote a peer that is out of service. Hibernating peers respond twice per
		// election timeout.
		if s.ticks-p.lastContact[f.Peer] > uint64(s.cfg.ElectionTicks)/2+1 {
			return fmt.Sprintf("learner %s has not responded recently", region.FormatPeer(m))
		}
	}

	if region.CountVoters(p.region) == 1 && !toRaftConfChange(c).EntersJoint() {
		return "" // a peer added to a single voter cannot have caught up yet
	}
	return s.checkQuorumAfter(p, after, followers)
}

// checkQuorumAfter returns the reason that the region would lose its quorum after the change, or
// "".
func (s *membership) checkQuorumAfter(p *peer, after *metapb.Region, followers map[uint64]raft.PeerProgress) string {
	cs := confState(after, p.meta, false /* autoLeave */)
	// A joint configuration needs a majority of each half. Otherwise the second half is empty.
	for _, half := range [][]uint64{cs.GetVoters(), cs.GetVotersOutgoing()} {
		healthy := xslices.Count(half, func(id uint64) bool {
			f, ok := followers[id]
			return id == p.meta.GetId() || (ok && s.isHealthyFollower(p, f))
		})
		if len(half) > 0 && healthy <= len(half)/2 {
			return fmt.Sprintf("only %d of %d voters would be healthy after the change", healthy, len(half))
		}
	}
	return ""
}

// isHealthyFollower reports whether a follower responded within the last election timeout, is not
// quarantined, needs no snapshot, and does not lag far behind.
func (s *membership) isHealthyFollower(p *peer, f raft.PeerProgress) bool {
	last, ok := p.lastContact[f.Peer]
	responsive := ok && s.ticks-last <= uint64(s.cfg.ElectionTicks)
	return responsive && s.isCaughtUp(p, f) && !slices.Contains(p.quarantinedMembers, f.Peer)
}

// isCaughtUp reports whether a follower is known to need no snapshot, and does not lag far behind.
func (s *membership) isCaughtUp(p *peer, f raft.PeerProgress) bool {
	needsSnapshot := f.Snapshotting || f.Match < p.group.Truncated().Index
	return !needsSnapshot && !s.logs.isLagging(p, f)
}
