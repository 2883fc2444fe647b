package pd

import (
	"maps"
	"slices"

	"ordeal/internal/kv/audit"
	"ordeal/internal/xslices"
)

// afterStep is the situation in which a member is audited.
const afterStep = "after a step"

// Audit compares the copies of all facts that the member holds twice; see package audit. Observers
// may call it between steps.
func (m *Member) Audit(r *audit.Report) {
	r.AboutNode()
	m.rep.audit(r)
	m.auditOutbox(r)
	m.auditLeaderState(r)
	m.cluster.Audit(r)
	m.ctl.Audit(r)
	m.rep.eng.Audit(r)
}

// audit compares the replica's state with its Raft group and its pending syncs.
func (r *replica) audit(report *audit.Report) {
	audit.Zero(report, "the number of uncommitted writes", r.batch.Count(), afterStep)
	audit.Zero(report, "the number of unsent packets", len(r.sendNow)+len(r.sendAfterSync), afterStep)

	members := r.newestMembers()
	if r.isEmpty() {
		members = r.members // the group adopts a newer list only with its first snapshot
	}
	r.group.Audit(report, r.applied, confState(members))
	if r.quorum.adopted != nil {
		audit.AtMost(report, "the version after that of the applied members", r.members.GetVersion()+1,
			"the version of the adopted members", r.quorum.adopted.GetVersion())
	}

	written := r.quorum.durableVersion
	if n := len(r.barriers); n > 0 {
		written = r.barriers[n-1].membersVersion
	}
	audit.Equal(report, "the version of the members that are synced or being synced", written,
		"the version of the applied members", r.members.GetVersion())
}

// auditOutbox compares the sequence numbers of the outbox with the proposals and rounds that they
// number.
func (m *Member) auditOutbox(r *audit.Report) {
	o := m.outbox
	last := m.rep.appliedSeq
	for _, p := range m.rep.inflight {
		audit.AtMost(r, "the index after the applied one", m.rep.applied.Index+1, "the index of a proposal", p.at.Index)
		last = p.seq
	}
	audit.Equal(r, "the number of the last proposal", o.proposed, "that of the last one in the log", last)
	audit.AtMost(r, "the last confirmed round", m.rep.confirmedRound, "the last round", o.rounds)
	audit.Zero(r, "the number of queued messages", len(o.queued)+len(m.pendingHeartbeats), afterStep)
	if len(o.held) > 0 {
		newest := &o.held[len(o.held)-1]
		audit.AtMost(r, "the proposal that a response waits for", newest.afterSeq, "the next proposal", o.proposed+1)
		audit.AtMost(r, "the round that a response waits for", newest.round, "the last round", o.rounds)
	}
}

// auditLeaderState compares the state of a leader with the Raft group, and its counters with what
// they count.
func (m *Member) auditLeaderState(r *audit.Report) {
	audit.Equal(r, "the term as leader", m.term, "that of the Raft group", m.rep.leaderTerm())
	if m.term == 0 {
		pending := len(m.outbox.writes) + len(m.outbox.held) + len(m.changes)
		audit.Zero(r, "the number of pending writes, responses and member changes", pending, "on a follower")
		audit.Zero(r, "the number of regions", m.cluster.RegionCount(), "on a follower")
		return
	}

	audit.AtMost(r, "the last allocated ID", m.ids.next-1, "the last reserved one", m.ids.bound)
	if m.oracle.bound >= 0 {
		audit.AtMost(r, "the last allocated millisecond", m.oracle.physical, "the last reserved one", m.oracle.bound)
	}

	m.waits.audit(r)

	if len(m.pauses) == 0 {
		return // audits are frequent, and sorting allocates
	}
	for _, name := range slices.Sorted(maps.Keys(m.pauses)) {
		if !m.schedulers.Has(name) {
			r.Differ("a paused scheduler", name, "the list of schedulers", m.schedulers.Names())
		}
	}
}

// audit compares the edges with their count, and with the time of the last sweep. Edges that are
// never swept would fill the graph, after which it detects no deadlock.
func (w *waitForGraph) audit(r *audit.Report) {
	var edges, unswept, idle int
	//tidy:maporder a sum does not depend on the order
	for _, waits := range w.edges {
		edges += len(waits)
		unswept += xslices.Count(waits, func(e waitEdge) bool {
			return e.expiresAt <= w.lastSweep || e.expiresAt >= w.lastSweep.Add(2*waitEdgeTTL)
		})
		if len(waits) == 0 {
			idle++
		}
	}
	audit.Equal(r, "the count of wait-for edges", w.count, "their number", edges)
	audit.Zero(r, "the number of wait-for edges that have missed a sweep", unswept, afterStep)
	audit.Zero(r, "the number of waiting transactions without an edge", idle, afterStep)
}
