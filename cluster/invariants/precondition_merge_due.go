package invariants

import (
	"fmt"
	"slices"

	"ordeal/internal/event"
	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/region"
	"ordeal/world"
)

var checkMergeIsPrompt = newCheck("step of a merge omitted",
	"A frozen leader commits, rolls back or queries its merge at each heartbeat, and a store that can advance "+
		"or decide a merge does so when it is queried.")

// The steps with which the leader of a frozen region advances its merge.
const (
	stepQuery    = "query"
	stepCommit   = "CommitMerge"
	stepRollback = "RollbackMerge"
)

// mergeSteps describes the last steps of a replica in merges.
type mergeSteps struct {
	// due is the step that the replica has owed, as the leader of a source, since the tick dueSince.
	due      string
	dueSince uint64
	// commitUntil and rollbackUntil are the ticks until which it may wait for its last such proposal.
	commitUntil, rollbackUntil uint64
}

// watchMergeDemands notes the demands of the messages about merges, and tracks the frozen leaders.
func (pc *preconditions) watchMergeDemands() {
	note := func(store world.NodeID, id uint64) {
		r := pc.replica(store, id)
		if r != nil && r.frozen() != nil && !slices.Contains(r.store.frozenLeaders, r) {
			r.merging.due = ""
			r.store.frozenLeaders = append(r.store.frozenLeaders, r)
		}
	}
	event.On(&pc.Elected, func(e event.Elected) { note(e.Store, e.Region) })
	event.On(&pc.MergePrepared, func(e event.MergePrepared) { note(e.Store, e.Region.GetId()) })
	event.On(&pc.MergeCommitted, func(e event.MergeCommitted) {
		if s := pc.stores[e.Store]; s != nil {
			s.absorbed[e.Source.GetId()] = true
		}
	})
	event.On(&pc.MergeHistory, func(e event.MergeHistory) {
		if s := pc.stores[e.Store]; s != nil && e.Merged.GetForgotten() > 0 {
			s.hasForgotten = true
		}
	})
	event.On(&pc.Proposed, func(e event.Proposed) {
		switch r := pc.replica(e.Store, e.Region.GetId()); {
		case r == nil:
		case e.Command.GetCommitMerge() != nil:
			r.merging.commitUntil = r.store.ticks + r.store.ElectionTicks
		case e.Command.GetRollbackMerge() != nil:
			r.merging.rollbackUntil = r.store.ticks + r.store.ElectionTicks
		}
	})
	event.On(&pc.MessageReceived, func(e event.MessageReceived) {
		switch m := e.Message.(type) {
		case *ordealpb.MergeQuery:
			pc.onMergeQuery(pc.stores[e.Store], m)
		case *ordealpb.MergeAnswer:
			if r := pc.replica(e.Store, m.GetSourceId()); r != nil && r.peer == m.GetToPeer().GetId() {
				r.onMergeAnswer(m)
			}
		}
	})
	event.On(&pc.RegionLookedUp, func(e event.RegionLookedUp) {
		r, found := pc.replica(e.Store, e.Region), e.Response.GetGetRegion().GetRegion()
		if r != nil && r.lineage.merged == nil && found.GetId() != e.Region && len(found.GetPeers()) > 1 {
			r.demandStep(stepQuery, e.Region, "learned from PD which region may know the outcome of its merge")
		}
	})
}

// hasPassed reports whether r is in a later state of the keys of target, in which it knows whether target
// has absorbed a source.
func (r *replica) hasPassed(target *metapb.Region) bool {
	now, then := epochOf(r.region), epochOf(target)
	inheritsKeys := keysOf(r.region).contains(keysOf(target).start) && now.Version > then.Version
	return !r.store.hasForgotten && (inheritsKeys || (r.region.GetId() == target.GetId() && then.Before(now)))
}

// canAbsorb reports whether r leads exactly target, and knows that all its members are initialized.
func (pc *preconditions) canAbsorb(r *replica, target *metapb.Region) bool {
	isUnknown := func(m *metapb.Peer) bool { return !pc.knowsLogOf(r, m, 1) }
	isTarget := r.region.GetId() == target.GetId() && epochOf(r.region) == epochOf(target)
	return isTarget && r.leads() && !slices.ContainsFunc(target.GetPeers(), isUnknown)
}

// hasTaken reports whether r has taken a step for the source's merge in the current turn, is waiting for
// its earlier proposal of that step, or was refused a proposal. A rollback makes a query needless.
func (r *replica) hasTaken(step string, source uint64) bool {
	t := &r.store.current
	if step == stepCommit {
		// A Raft group that steps down forgets its followers before the store notices.
		return t.dropped || r.store.turnTick < r.merging.commitUntil || !r.leads() || !r.isCurrent()
	}
	isQuery := func(q *ordealpb.MergeQuery) bool { return step == stepQuery && q.GetSourceId() == source }
	return t.dropped || r.store.turnTick < r.merging.rollbackUntil || slices.ContainsFunc(t.queries, isQuery)
}

// demandStep demands that r takes a step for the merge of source in the current turn.
func (r *replica) demandStep(step string, source uint64, cause string) {
	r.store.demand(checkMergeIsPrompt, source, cause, func() string {
		return unless(r.hasTaken(step, source), "it has issued no "+step)
	})
}

// demandAnswer demands that s answers a peer of the source in the current turn.
func (s *storeModel) demandAnswer(source uint64, to *metapb.Peer, cause string) {
	isAnswer := func(a *ordealpb.MergeAnswer) bool { return a.GetToPeer().GetId() == to.GetId() }
	s.demand(checkMergeIsPrompt, source, cause, func() string {
		return unless(slices.ContainsFunc(s.current.answers, isAnswer), "it has not answered")
	})
}

// onMergeQuery notes the demand of a query.
func (pc *preconditions) onMergeQuery(s *storeModel, q *ordealpb.MergeQuery) {
	source, target := q.GetSourceId(), q.GetTarget()
	switch r := s.replicas[q.GetRegionId()]; {
	case s.absorbed[source]:
		s.demandAnswer(source, q.GetFromPeer(), "was queried about a region that it has merged")
	case r == nil || r.self() == nil:
	case target == nil || r.hasPassed(target):
		s.demandAnswer(source, q.GetFromPeer(), "received a query that it can answer")
	case getOrCreate(pc.lineages, source).merged != nil: // the store may know that, and only answer
	case q.GetCommit() != nil && pc.canAbsorb(r, target):
		r.demandStep(stepCommit, source, "received the CommitMerge as the leader of the unchanged target")
	case r.region.GetId() == target.GetId() && q.GetToPeer() != nil && region.FindPeerByID(r.region, r.follows) != nil:
		r.demandStep(stepQuery, source, "received a query as a follower of the target's leader")
	}
}

// onMergeAnswer notes the demand of an answer for r.
func (r *replica) onMergeAnswer(a *ordealpb.MergeAnswer) {
	switch f := r.frozen(); a.GetOutcome() {
	case ordealpb.MergeAnswer_MERGED:
		target := r.store.replicas[a.GetEnd().GetInto()]
		if target == nil || epochOf(target.region).Version >= a.GetEnd().GetVersion() {
			r.demandDestruction(checkMergeIsPrompt, "learned of the merge, and has no target that needs the data")
		}
	case ordealpb.MergeAnswer_NOT_MERGED:
		if r.leads() && f != nil && f.index == a.GetCommitIndex() {
			r.demandStep(stepRollback, r.region.GetId(), "learned that its merge cannot commit")
		}
	}
}

// dueMergeStep returns the step that the frozen leader r owes, or "", and the replica that must take it.
func (pc *preconditions) dueMergeStep(r *replica) (step string, actor *replica) {
	f := r.frozen()
	switch local := r.store.replicas[f.target.GetId()]; {
	case r.lineage.merged != nil:
	case local != nil && local.self() != nil && local.hasPassed(f.target):
		return stepRollback, r
	case local != nil && pc.canAbsorb(local, f.target) && r.truncated <= f.minIndex:
		return stepCommit, local
	case (local == nil || !local.leads()) && len(f.target.GetPeers()) > 1:
		return stepQuery, r
	}
	return "", r
}

// demandMergeSteps demands, at the end of a turn, the steps that have been due for a whole heartbeat interval.
func (pc *preconditions) demandMergeSteps(s *storeModel) {
	s.frozenLeaders = slices.DeleteFunc(s.frozenLeaders, func(r *replica) bool {
		return !r.isCurrent() || !r.leads() || r.frozen() == nil
	})
	for _, r := range s.frozenLeaders {
		step, actor := pc.dueMergeStep(r)
		if step == "" || step != r.merging.due || actor.hasTaken(step, r.region.GetId()) {
			r.merging.due, r.merging.dueSince = step, s.ticks
		} else if waited := s.ticks - r.merging.dueSince; waited > s.HeartbeatTicks {
			actor.demandStep(step, r.region.GetId(), fmt.Sprintf("has owed a step of its merge for %d ticks", waited))
		}
	}
}
