package store

import (
	"slices"

	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
	"ordeal/raft"
	"ordeal/world"
)

// The leader of each region reports it to PD in region heartbeats: periodically, and at once after
// an election or a change of the region. PD responds with the next step of the region's operator,
// if it has one. See docs/store/region-heartbeats.md.

// heartbeatRegion sends a region heartbeat to PD if p is the leader.
func (s *pdClient) heartbeatRegion(p *peer) {
	if !p.isMember() || !p.group.StillLeads() {
		return
	}
	hb := &pdpb.RegionHeartbeatRequest{Header: s.header(), Region: p.region, Leader: p.meta, Term: p.group.Term()}
	hb.ApproximateSize, hb.ApproximateKeys = p.size.reportedSize(&s.cfg)
	s.reportTraffic(p, hb)
	p.reportedPending = false
	var progress []*ordealpb.PeerProgress
	for _, f := range p.group.Followers() {
		m := region.FindPeerByID(p.region, f.Peer)
		if m == nil {
			continue
		}
		isPending := s.isPendingPeer(p, f, m)
		if isPending {
			hb.PendingPeers = append(hb.PendingPeers, m)
			p.reportedPending = true
		}
		if isPending || m.GetRole() == metapb.PeerRole_Learner {
			progress = append(progress, s.snapshots.describeProgress(p, f, isPending))
		}
		if down := s.checkDown(p, m); down != nil {
			hb.DownPeers = append(hb.DownPeers, down)
		}
	}
	p.reportedDown = len(hb.DownPeers) > 0
	event.Publish(&s.cfg.Events.RegionHeartbeatBuilt, event.RegionHeartbeatBuilt{Store: s.id(), Heartbeat: hb})

	req := &ordealpb.PDRequest{
		Body:           &ordealpb.PDRequest_RegionHeartbeat{RegionHeartbeat: hb},
		MembersVersion: s.finder.LatestMembers().GetVersion(),
		PeerProgress:   progress,
	}
	s.pendingPDReports = append(s.pendingPDReports, world.Send{To: s.finder.Leader(), Payload: wire.Marshal(req)})
}

// checkDown returns the report of a follower that has been silent for DownPeerTicks, or nil. If the
// follower has not responded to this leader yet, its silence counts from the first call.
func (s *pdClient) checkDown(p *peer, m *metapb.Peer) *pdpb.PeerStats {
	last, ok := p.lastContact[m.GetId()]
	if p.hibernation.isHibernating() {
		last, ok = s.hibernator.lastAlive(m.GetStoreId()), true
	}
	if !ok {
		p.recordContact(m.GetId(), s.ticks)
		return nil
	}
	silent := s.ticks - last
	if silent < uint64(s.cfg.DownPeerTicks) {
		return nil
	}
	return &pdpb.PeerStats{Peer: m, DownSeconds: uint64(s.cfg.TickInterval.Seconds() * float64(silent))}
}

// isPendingPeer reports whether a follower needs or is receiving a snapshot, or is far behind in
// storing or applying the log.
func (s *pdClient) isPendingPeer(p *peer, f raft.PeerProgress, m *metapb.Peer) bool {
	// A new leader does not know its followers' progress yet. Voters were up to date when they were
	// promoted.
	unknown := f.Match == 0 && region.IsVoter(m) && s.ticks-p.electedTick < uint64(s.cfg.ElectionTicks)
	behind := f.Match < p.group.Truncated().Index || s.logs.isLagging(p, f)
	return f.Snapshotting || f.HasBacklog || (behind && !unknown)
}

// pendingPeersCaughtUp reports whether the last heartbeat listed a pending peer and none is pending
// now. PD waits for this before it continues an operator.
func (s *pdClient) pendingPeersCaughtUp(p *peer) bool {
	return p.reportedPending && !slices.ContainsFunc(p.group.Followers(), func(f raft.PeerProgress) bool {
		m := region.FindPeerByID(p.region, f.Peer)
		return m != nil && s.isPendingPeer(p, f, m)
	})
}

// onCommand executes a PD command for a region, if the region's epoch is unchanged. An empty
// command requests a heartbeat.
func (s *pdClient) onCommand(hb *pdpb.RegionHeartbeatResponse) {
	p := s.peers[hb.GetRegionId()]
	if s.recovery.isSuspended() || p == nil || !p.isMember() || !p.group.IsLeader() || s.cuts.holds(p) {
		return
	}
	if !hasOperator(hb) || !p.matchesEpoch(hb.GetRegionEpoch()) {
		s.heartbeatRegion(p)
		return
	}
	p.hibernation.noteActivity(s.ticks)
	s.store().markReady(p)

	// Errors need no response: the next heartbeat shows PD that the region has not changed.
	switch {
	case hb.GetChangePeer() != nil:
		_ = s.membership.proposeConfChange(p, toChangePeerRequest([]*pdpb.ChangePeer{hb.GetChangePeer()}), nil)
	case hb.GetChangePeerV2() != nil:
		_ = s.membership.proposeConfChange(p, toChangePeerRequest(hb.GetChangePeerV2().GetChanges()), nil)
	case hb.GetMerge() != nil:
		_ = s.merges.prepareMerge(p, hb.GetMerge().GetTarget(), nil)
	case hb.GetSplitRegion() != nil:
		s.splits.splitByPDCommand(p, hb.GetSplitRegion().GetKeys())
	// This check is redundant: hasOperator leaves no other command.
	case hb.GetTransferLeader() != nil:
		s.membership.transferForPD(p, hb.GetTransferLeader().GetPeer())
	}
}

// hasOperator reports whether a PD command is nonempty.
func hasOperator(hb *pdpb.RegionHeartbeatResponse) bool {
	return hb.GetChangePeer() != nil || hb.GetChangePeerV2() != nil || hb.GetMerge() != nil ||
		hb.GetTransferLeader() != nil || hb.GetSplitRegion() != nil
}

// toChangePeerRequest converts PD's changes to a single request. If the changes require a joint
// configuration, the region leaves that configuration automatically. The region therefore does not
// depend on PD's own command to leave it, and that command becomes a no-op.
func toChangePeerRequest(list []*pdpb.ChangePeer) *ordealpb.ChangePeerV2Request {
	c := &ordealpb.ChangePeerV2Request{}
	for _, one := range list {
		c.Changes = append(c.Changes, &ordealpb.ChangePeerRequest{ChangeType: one.GetChangeType(), Peer: one.GetPeer()})
	}
	return c
}

// A hibernating leader reports to PD once every HibernateReportTicks, one minute by default. If the
// leader's reports after a split or merge were lost, PD has no region for those keys and cannot
// request a report. Clients then cannot locate the keys until the next periodic report. A leader
// that hibernates with a new version therefore looks its region up in PD, and repeats the report
// until PD has that version. PD makes the region durable before it responds to the lookup.

// confirmationShare limits the concurrent confirmations to 1/confirmationShare of Config.PDCallsMax,
// which leaves capacity for splits.
const confirmationShare = 4

// isStaleAtPD reports whether PD is not known to have the current version of p's region.
func (p *peer) isStaleAtPD() bool { return p.versionAtPD < p.region.GetRegionEpoch().GetVersion() }

// confirmLater queues a newly hibernating leader for confirmation.
func (s *pdClient) confirmLater(p *peer) {
	if !p.confirming && p.isStaleAtPD() {
		p.confirming = true
		s.unconfirmed = append(s.unconfirmed, p)
	}
}

// reportAllRegions reports the regions that this store leads to a PD that has lost them.
func (s *pdClient) reportAllRegions() {
	for _, p := range s.sortedPeers {
		p.versionAtPD = 0
		if p.group.IsLeader() {
			s.pacer.reportLater(p)
		}
		s.confirmLater(p)
	}
}

// confirmRegions looks up the regions that may be missing in PD. Active leaders are skipped because
// they send regular heartbeats.
func (s *pdClient) confirmRegions() {
	s.unconfirmed = slices.DeleteFunc(s.unconfirmed, func(p *peer) bool {
		hibernatingLeader := !p.destroyed && p.hibernation.isHibernating() && p.group.IsLeader()
		p.confirming = hibernatingLeader && p.isStaleAtPD()
		return !p.confirming
	})
	for _, p := range s.unconfirmed[:min(len(s.unconfirmed), s.cfg.PDCallsMax/confirmationShare)] {
		req := &pdpb.GetRegionByIDRequest{RegionId: p.region.GetId()}
		s.call(p.region.GetId(), req, func(resp *ordealpb.PDResponse) {
			p.versionAtPD = resp.GetGetRegionById().GetRegion().GetRegionEpoch().GetVersion()
			if !p.destroyed && p.group.IsLeader() && p.isStaleAtPD() {
				s.heartbeatRegion(p)
			}
		}, nil)
	}
}
