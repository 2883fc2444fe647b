package store

import (
	"slices"

	"ordeal/internal/audit"
	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/region"
	"ordeal/internal/xslices"
)

// This file and audit_peer.go list the facts that a store holds twice, and compare the copies. They
// may read the fields of all components, and must change none.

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
	ticked, ready, confirming := 0, 0, 0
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
	for _, o := range s.quarantines.quarantined {
		id := o.region.GetId()
		r.About(audit.Region, id)
		auditDescriptor(r, "the quarantined descriptor", o.region, "the indexed one", s.ranges.byRegion[id])
		audit.AtMost(r, "the quarantined peer", o.peer.GetId(), "the tombstone", s.tombstones[id])
		audit.Zero(r, "the number of live peers", countIf(s.peers[id] != nil), "during a quarantine")
	}

	s.ranges.byStart.Scan(func(byStart *metapb.Region) bool {
		r.About(audit.Region, byStart.GetId())
		auditDescriptor(r, "the descriptor indexed by key", byStart, "the one by ID", s.ranges.byRegion[byStart.GetId()])
		return true
	})

	replicas := xslices.Count(s.sortedPeers, (*peer).initialized) + len(s.quarantines.quarantined)
	r.AboutNode()
	audit.Equal(r, "the number of ranges indexed by key", s.ranges.byStart.Len(), "the number of replicas", replicas)
	audit.Equal(r, "the number of ranges indexed by ID", s.ranges.len(), "the number of replicas", replicas)
}

// auditLoad compares the charges for pending requests with those requests. It compares nothing while
// a request to PD is outstanding, because its callback may hold a client's request for a split.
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

// auditDependents compares the number of peers that depend on each store with the hibernating peers.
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
	}
	for i := range s.pd.verifier.held {
		audit.AtMost(r, "the timestamp request that a client waits for", s.pd.verifier.held[i].round,
			"the last one wanted", s.pd.verifier.rounds.wanted)
	}
}

// auditSnapshots compares the counters of the snapshot streams with their chunks, and the open views
// with their users. The latter needs all tasks to have ended, because a task may outlive its stream.
func (s *Store) auditSnapshots(r *audit.Report) {
	idle := s.tasks.isIdle()
	var sources []*snapshotSource
	for _, o := range s.snapshots.sending {
		r.About(audit.Region, o.p.region.GetId())
		for i, c := range o.window.chunks {
			audit.Equal(r, "the number of a chunk in flight", c.chunk.GetSeq(), "its position", o.window.acked+uint32(i))
		}
		if idle {
			streams := xslices.Count(s.snapshots.sending, func(other *outgoingSnapshot) bool { return other.src == o.src })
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
			"the number of snapshots and hashes in progress", len(sources)+len(s.hashes.hashing))
	}
}
