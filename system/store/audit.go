package store

import (
	"math"
	"slices"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/audit"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/xslices"
)

// The audits list the facts that a store holds twice, and compare the copies. They may
// read the fields of all components, and must change none.

// afterTurn is the situation in which a store is audited.
const afterTurn = "after a turn"

// Audit compares the copies of all facts that the store holds twice; see package audit. Observers
// may call it between turns.
func (s *Store) Audit(r *audit.Report) {
	s.auditTurn(r)
	s.auditPeerTables(r)
	s.auditRanges(r)
	for _, p := range s.sortedPeers {
		s.auditPeer(r, p)
	}
	s.auditLoad(r)
	s.auditDependents(r)
	s.auditPDCalls(r)
	s.auditSnapshots(r)
	s.eng.Audit(r)
}

// auditTurn checks that the last turn has left no work behind without a reason to resume it.
func (s *Store) auditTurn(r *audit.Report) {
	r.AboutNode()
	audit.Zero(r, "the number of uncommitted writes", s.batch.Count(), afterTurn)
	overlay := &s.applier.overlay
	audit.Zero(r, "the number of writes in the overlay", len(overlay.values)+len(overlay.deleted), afterTurn)
	audit.Zero(r, "the number of unsent packets", len(s.sendNow.packets), afterTurn)
	audit.Zero(r, "the number of reserved snapshot slots", s.snapshots.reserved, afterTurn)
	if !s.turn.diskStalled() {
		waiting := len(s.sendDurable.packets) + len(s.pendingPDReports) + len(s.turn.persisted) + len(s.turn.onSynced)
		audit.Zero(r, "the number of actions that need a sync which was not requested", waiting, afterTurn)
	}
	if !s.ops.turnTimerSet {
		audit.Zero(r, "the number of postponed reads", len(s.ops.postponed), "without a timer")
	}
	audit.AtMost(r, "the number of finished tasks", s.tasks.finished, "the number of tasks", len(s.tasks.callbacks))
}

// auditPeerTables compares the map of the peers with the lists that hold them too.
func (s *Store) auditPeerTables(r *audit.Report) {
	r.AboutNode()
	audit.Equal(r, "the length of the list of peers", len(s.sortedPeers), "the size of their map", len(s.peers))
	ticked, ready, confirming, queued := 0, 0, 0, 0
	for i, p := range s.sortedPeers {
		id := p.region.GetId()
		r.About(audit.Region, id)
		if mapped := s.peers[id]; mapped != p {
			r.Differ("the peer in the list", region.FormatPeer(p.meta), "the one in the map", describePeer(mapped))
		}
		audit.Zero(r, "the flag destroyed", p.destroyed, "for a listed peer")
		if i > 0 {
			audit.AtMost(r, "the preceding ID in the list of peers", s.sortedPeers[i-1].region.GetId(), "the ID", id)
		}
		ticked += countIf(p.hibernation.ticked)
		ready += countIf(p.ready)
		confirming += countIf(p.confirming)
		queued += countIf(p.pacing.queued)
	}

	// The lists drop destroyed peers lazily.
	exists := func(p *peer) bool { return !p.destroyed }
	r.AboutNode()
	audit.Equal(r, "the number of peers marked as ticked", ticked,
		"the number of active peers", xslices.Count(s.activePeers, exists))
	audit.Equal(r, "the number of peers marked as ready", ready,
		"the number of ready peers", xslices.Count(s.turn.ready, exists))
	audit.Equal(r, "the number of peers marked as awaiting PD's confirmation", confirming,
		"the length of their list", xslices.Count(s.pd.unconfirmed, exists))
	audit.Equal(r, "the number of peers marked as waiting for the pacer", queued,
		"the length of its queue", xslices.Count(s.pacer.queue, exists))
	if len(s.pacer.queue) > 0 {
		audit.Zero(r, "the pacer's budget", s.pacer.budget, "while peers wait")
	}
}

// describePeer formats a peer, which may be nil.
func describePeer(p *peer) string {
	if p == nil {
		return "missing"
	}
	return region.FormatPeer(p.meta)
}

// countIf returns 1 if the condition holds, and 0 otherwise.
func countIf(condition bool) int {
	if condition {
		return 1
	}
	return 0
}

// auditRanges compares the two halves of the range index with each other, and with the replicas.
func (s *Store) auditRanges(r *audit.Report) {
	for _, q := range s.quarantines.quarantined {
		id := q.region.GetId()
		r.About(audit.Region, id)
		auditDescriptor(r, "the quarantined descriptor", q.region, "the indexed one", s.ranges.byRegion[id])
		audit.AtMost(r, "the quarantined peer", q.peer.GetId(), "the tombstone", s.tombstones[id])
		audit.Zero(r, "the number of live peers", countIf(s.peers[id] != nil), "during a quarantine")
	}

	s.ranges.byStart.Scan(func(byStart *metapb.Region) bool {
		id := byStart.GetId()
		r.About(audit.Region, id)
		auditDescriptor(r, "the descriptor indexed by key", byStart, "the one by ID", s.ranges.byRegion[id])
		return true
	})

	replicas := xslices.Count(s.sortedPeers, (*peer).initialized) + len(s.quarantines.quarantined)
	r.AboutNode()
	audit.Equal(r, "the number of ranges indexed by key", s.ranges.byStart.Len(), "the number of replicas", replicas)
	audit.Equal(r, "the number of ranges indexed by ID", s.ranges.len(), "the number of replicas", replicas)
}

// auditLoad compares the charges for pending requests with those requests. It compares nothing
// while a request to PD is outstanding, because its callback may hold a client's request for a
// split.
func (s *Store) auditLoad(r *audit.Report) {
	if len(s.pd.calls) > 0 {
		return
	}

	// These requests wait outside their peers, which may have been destroyed.
	var total load
	elsewhere := map[*load]load{}
	charge := func(req *request) {
		total.add(req)
		sum := elsewhere[req.chargedTo[0]]
		sum.add(req)
		elsewhere[req.chargedTo[0]] = sum
	}
	for i := range s.ops.postponed {
		charge(&s.ops.postponed[i].req)
	}
	for i := range s.pd.verifier.held {
		charge(&s.pd.verifier.held[i].req)
	}
	for i := range s.pd.verifier.withheld {
		charge(&s.pd.verifier.withheld[i].req)
	}

	for _, p := range s.sortedPeers {
		sum := elsewhere[&p.load]
		p.eachRequest(func(req *request) {
			sum.add(req)
			total.add(req)
		})
		r.About(audit.Region, p.region.GetId())
		audit.Equal(r, "the charge in requests and bytes", p.load, "the sum of the pending requests", sum)
	}
	r.AboutNode()
	r.Visit(total.requests)
	audit.Equal(r, "the charge in requests and bytes", s.ops.load, "the sum of the pending requests", total)
}

// add counts a request.
func (l *load) add(req *request) {
	l.requests++
	l.bytes += req.cost
}

// auditDependents compares the number of peers that depend on each store with the hibernating
// peers.
func (s *Store) auditDependents(r *audit.Report) {
	for _, l := range s.hibernator.liveness {
		depends := func(p *peer) bool { return p.hibernation.isHibernating() && p.dependsOn(l.id) }
		r.About(audit.Store, l.id)
		r.Visit(len(s.sortedPeers))
		audit.Equal(r, "the count of dependent peers", l.dependents,
			"the number of hibernating peers that depend on it", xslices.Count(s.sortedPeers, depends))
	}
}

// auditPDCalls compares the flags that stand for outstanding requests to PD with those requests. A
// flag that outlives its request prevents all further ones.
func (s *Store) auditPDCalls(r *audit.Report) {
	flags := countIf(s.pd.rounds.pending) + countIf(s.pd.verifier.rounds.pending) + countIf(s.recovery.querying)
	r.AboutNode()
	audit.AtMost(r, "the number of requests to PD that are marked as pending", flags,
		"the number of outstanding ones", len(s.pd.calls))
	for _, rounds := range [...]*timestampRounds{&s.pd.rounds, &s.pd.verifier.rounds} {
		audit.AtMost(r, "the last completed timestamp request", rounds.done, "the last one sent", rounds.sent)
		isOutstanding := slices.ContainsFunc(s.pd.calls, func(c pdCall) bool { return c.id == rounds.call })
		audit.Equal(r, "the flag of a pending timestamp request", rounds.pending,
			"its presence among the outstanding ones", isOutstanding)
	}
	s.pd.verifier.audit(r)
}

// audit compares the work that waits for a timestamp with the last one from PD. A later tick would
// release forgotten work, so clients would notice only a delay.
func (v *verifier) audit(r *audit.Report) {
	for i := range v.held {
		const name = "the timestamp request that a client waits for"
		audit.AtMost(r, name, v.held[i].round, "the last one wanted", v.rounds.wanted)
		audit.AtMost(r, "the timestamp request after the last completed one", v.rounds.done+1, name, v.held[i].round)
		audit.Zero(r, "the flag unreachable", v.unreachable, "while a client waits")
	}
	for i := range v.withheld {
		audit.AtMost(r, "the timestamp after PD's last", v.rounds.ts+1,
			"the one that a response waits for", v.withheld[i].ts)
	}
	oldest := uint64(math.MaxUint64)
	//tidy:maporder a minimum does not depend on the order
	for _, ts := range v.reads {
		oldest = min(oldest, ts)
	}
	audit.AtMost(r, "the timestamp after PD's last", v.rounds.ts+1, "that of the oldest presumed read", oldest)
}

// auditSnapshots compares the counters of the snapshot streams with their chunks, and the open
// views with their users. The latter needs all tasks to have ended, because a task may outlive its
// stream.
func (s *Store) auditSnapshots(r *audit.Report) {
	for _, p := range s.activePeers {
		if !p.destroyed && p.group.IsLeader() && p.quarantine == trusted && !p.ready {
			s.auditAwaitedSnapshots(r, p)
		}
	}

	idle := s.tasks.isIdle()
	var sources []*snapshotSource
	for _, o := range s.snapshots.sending {
		r.About(audit.Region, o.p.region.GetId())
		for i, c := range o.window.chunks {
			audit.Equal(r, "the number of a chunk in flight", c.chunk.GetSeq(),
				"its position", o.window.acked+uint32(i))
		}
		if idle {
			sharesSource := func(other *outgoingSnapshot) bool { return other.src == o.src }
			streams := xslices.Count(s.snapshots.sending, sharesSource)
			audit.Equal(r, "the count of a snapshot's users", o.src.users, "the number of its streams", streams)
			audit.Zero(r, "the flag reading", o.reading, "without a task")
		}
		if !slices.Contains(sources, o.src) {
			sources = append(sources, o.src)
		}
	}

	for _, in := range s.snapshots.receiving {
		r.About(audit.Region, in.region)
		audit.AtMost(r, "the count of stored chunks", in.stored, "the count of received chunks", in.next)
		if in.tables == nil {
			buffered := xslices.Sum(in.buffered, func(data []byte) int { return len(data) })
			audit.Equal(r, "the count of received snapshot bytes", in.bytes, "the size of the chunks", buffered)
		}
		if idle {
			audit.Zero(r, "the flag writing", in.writing, "without a task")
		}
	}

	if idle {
		r.AboutNode()
		audit.Zero(r, "the budget set aside for reading snapshots", s.snapshots.readingBytes, "without a task")
		audit.Equal(r, "the number of open engine views", s.eng.OpenViews(),
			"the number of snapshots, hashes and cuts in progress", len(sources)+len(s.hashes.hashing)+len(s.cuts.open))
	}
}

// auditAwaitedSnapshots checks that each snapshot for whose outcome the group of the leader p waits is being sent.
func (s *Store) auditAwaitedSnapshots(r *audit.Report, p *peer) {
	r.About(audit.Region, p.region.GetId())
	for _, f := range p.group.Followers() {
		if s.snapshots.findOutgoing(p, f.Peer) == nil {
			audit.Zero(r, "a follower's flag Snapshotting", f.Snapshotting, "without a stream")
		}
	}
}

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
		audit.Equal(r, "the size at the last scan, which no write has followed,", p.size.bytes,
			"the size of the data", bytes)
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
	// A peer that was loaded from disk is first processed in a tick, which a suspended or rejoining
	// store skips.
	if !p.ready && s.ticks > 0 && !s.recovery.isSuspended() && !s.IsRejoining() {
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
	unconfirmed := p.group.WaitingReads()
	if !p.ready {
		audit.Equal(r, "the number of pending reads", len(p.pendingReads),
			"the number of reads that wait for a read index or for entries", unconfirmed+len(p.confirmed))
		audit.Zero(r, "the number of proposals without an index", len(p.unindexed), afterTurn)
	}
	audit.Zero(r, "the number of reads that can be served", len(p.readable), afterTurn)
	audit.Zero(r, "the number of deferred appends", len(p.emptyAppends), afterTurn)
	for _, c := range p.confirmed {
		audit.AtMost(r, "the index after the applied one", p.applied.Index+1,
			"the index that a read waits for", c.Index)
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

// auditHibernation checks that the peer is ticked or queued unless it hibernates, and is idle if it
// does.
func (p *peer) auditHibernation(r *audit.Report) {
	if !p.hibernation.isHibernating() {
		isForgotten := !p.hibernation.ticked && !p.pacing.queued
		audit.Zero(r, "the number of peers that are neither ticked nor queued", countIf(isForgotten), "outside hibernation")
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
