package store

import (
	"google.golang.org/protobuf/proto"

	"ordeal/internal/audit"
	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/region"
)

// AuditRegion is like [Store.Audit] for the facts about the local peer of one region, if there is
// one. Its cost does not depend on the number of regions.
func (s *Store) AuditRegion(r *audit.Report, id uint64) {
	if p := s.peers[id]; p != nil {
		s.auditPeer(r, p)
	}
}

// AuditSize compares the size estimate of a region's local peer with its data, in which the
// caller has found the given number of pairs, and of bytes in keys and values.
func (s *Store) AuditSize(r *audit.Report, id, bytes, pairs uint64) {
	p := s.peers[id]
	if p == nil || !p.size.known {
		return
	}

	// Every write adds to the estimate, even a deletion.
	r.About(audit.Region, id)
	audit.AtMost(r, "the size of the data", bytes, "the size estimate", p.size.bytes)
	if p.size.bytes == p.size.scannedBytes {
		audit.Equal(r, "the size at the last scan, which no write has followed,", p.size.bytes, "the size of the data", bytes)
	}
	if !s.cfg.Txn { // a transactional key has several pairs
		audit.AtMost(r, "the number of keys", pairs, "its estimate", p.size.keys)
	}
}

// auditPeer compares the copies of the facts about one peer.
func (s *Store) auditPeer(r *audit.Report, p *peer) {
	id := p.region.GetId()
	r.About(audit.Region, id)
	if p.initialized() {
		auditDescriptor(r, "the peer's descriptor", p.region, "the indexed one", s.ranges.byRegion[id])
	}
	if m := region.FindPeerByID(p.region, p.meta.GetId()); m != nil {
		audit.Equal(r, "the peer's role", p.meta.GetRole(), "its role in the descriptor", m.GetRole())
	}
	audit.AtMost(r, "the tombstone", s.tombstones[id], "the ID before the live peer's", p.meta.GetId()-1)
	for _, member := range p.quarantinedMembers {
		if region.FindPeerByID(p.region, member) == nil {
			r.Differ("a quarantined member", member, "the descriptor", region.Format(p.region))
		}
	}

	p.group.Audit(r, p.applied, confState(p.region, p.meta, p.group.AutoLeave()))
	// A peer that was loaded from disk is first processed in a tick, which a suspended store skips.
	if !p.ready && s.ticks > 0 && !s.recovery.isSuspended() {
		audit.Zero(r, "the Raft group's flag for pending output", p.group.HasOutput(), "for a peer that is not ready")
	}
	audit.AtMost(r, "the highest applied compaction", p.compactIndex, "the truncated index", p.group.Truncated().Index)

	p.auditRequests(r)
	p.auditHibernation(r)
	p.auditMerge(r)
	p.auditSize(r)
	s.auditLeaderState(r, p)
}

// auditDescriptor compares two copies of a region's descriptor. Either may be nil.
func auditDescriptor(r *audit.Report, name string, a *metapb.Region, otherName string, b *metapb.Region) {
	r.Visit(1)
	if a != b && !proto.Equal(a, b) {
		r.Differ(name, region.Format(a), otherName, region.Format(b))
	}
}

// auditRequests compares the peer's queues of requests with those of its Raft group.
func (p *peer) auditRequests(r *audit.Report) {
	unconfirmed, _ := p.group.WaitingReads()
	if !p.ready {
		audit.Equal(r, "the number of pending reads", len(p.pendingReads),
			"the number of reads that wait for a read index or for entries", unconfirmed+len(p.confirmed))
		audit.Zero(r, "the number of proposals without an index", len(p.unindexed), afterTurn)
	}
	audit.Zero(r, "the number of reads that can be served", len(p.readable), afterTurn)
	audit.Zero(r, "the number of deferred appends", len(p.emptyAppends), afterTurn)
	for _, c := range p.confirmed {
		audit.AtMost(r, "the index after the applied one", p.applied.Index+1, "the index that a read waits for", c.Index)
	}
}

// eachRequest calls visit for each client request that waits in p, in no particular order.
func (p *peer) eachRequest(visit func(*request)) {
	for i := range p.ops {
		visit(&p.ops[i].req)
	}
	for _, proposals := range [...][]proposal{p.unindexed, p.pending} {
		for _, pr := range proposals {
			for i := range pr.ops {
				visit(&pr.ops[i].req)
			}
			if pr.admin != nil {
				visit(pr.admin)
			}
		}
	}
	if len(p.pendingReads) > 0 {
		var req request // the map's values are not addressable
		//tidy:maporder the callers only sum the requests up
		for _, req = range p.pendingReads {
			visit(&req)
		}
	}
}

// auditHibernation checks that the peer is ticked unless it hibernates, and is idle if it does.
func (p *peer) auditHibernation(r *audit.Report) {
	if !p.hibernation.isHibernating() {
		audit.Zero(r, "the number of peers that are not ticked", countIf(!p.hibernation.ticked), "outside hibernation")
		return
	}
	audit.Equal(r, "the applied index of the hibernating peer", p.applied.Index, "its last index", p.group.LastIndex())
	audit.Zero(r, "the number of requests", len(p.ops)+len(p.pending)+len(p.pendingReads), "during hibernation")
}

// auditMerge compares the phase of a merge with the records on which it is based.
func (p *peer) auditMerge(r *audit.Report) {
	m := &p.merge
	audit.Equal(r, "the flag frozen", m.phase.isFrozen(), "the presence of a prepared merge", m.prepared != nil)
	isMerged := m.phase == mergeLagging || m.phase == mergeCommitted
	audit.Equal(r, "the flag merged", isMerged, "the presence of a merge record", m.record != nil)
	audit.AtMost(r, "the index of the PrepareMerge", m.prepared.GetCommitIndex(), "the applied index", p.applied.Index)

	epoch := p.region.GetRegionEpoch()
	audit.AtMost(r, "the version since which the log was followed", m.followedSince.GetVersion(),
		"the version", epoch.GetVersion())
	for _, record := range m.history.GetRegions() {
		audit.AtMost(r, "the version of a merge in the history", record.GetVersion(), "the version", epoch.GetVersion())
	}
}

// auditSize compares the size estimate with the last scan, and the split keys with the range.
func (p *peer) auditSize(r *audit.Report) {
	size := &p.size
	audit.AtMost(r, "the scanned size", size.scannedBytes, "the size estimate", size.bytes)
	audit.AtMost(r, "the scanned number of keys", size.scannedKeys, "its estimate", size.keys)
	audit.Zero(r, "the flag for a queued size scan", size.queued, afterTurn)
	for _, cut := range size.cuts {
		if !canSplitAt(p, cut.key) {
			r.Differ("a split key", region.FormatKey(cut.key), "the descriptor", region.Format(p.region))
		}
	}
}

// auditLeaderState compares the state that only a leader keeps with the peer's role and its log.
func (s *Store) auditLeaderState(r *audit.Report, p *peer) {
	if !p.group.IsLeader() {
		audit.Zero(r, "the number of tracked followers", len(p.retention.followers), "on a follower")
		audit.Zero(r, "the sample of recent last indexes", p.retention.recentIndexes, "on a follower")
		return
	}

	last := p.group.LastIndex()
	audit.AtMost(r, "a recent last index", p.retention.recentIndexes[1], "the last index", last)
	audit.AtMost(r, "the last entry with a chosen timestamp", p.reads.lastChosen, "the last index", last)
	audit.AtMost(r, "the timestamp request that the leader waits for", p.reads.round,
		"the last one wanted", s.pd.rounds.wanted)
	for i := range p.pending {
		if pr := &p.pending[i]; pr.choosesTimestamp && pr.at.Term == p.group.Term() {
			audit.AtMost(r, "the index of a proposal with a chosen timestamp", pr.at.Index,
				"the last such index", p.reads.lastChosen)
		}
	}
}
