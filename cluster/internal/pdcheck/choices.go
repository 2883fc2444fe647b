package pdcheck

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"ordeal/internal/proto/metapb"
	"ordeal/internal/xslices"
	"ordeal/pd/schedule"
)

// Several operators may meet all preconditions. A worse choice among them is safe, but later
// operators have to correct it. PD may break ties in any way.

// choiceProblem describes how PD should have planned o differently, or returns "".
func (l *leader) choiceProblem(o *operator) string {
	return cmp.Or(
		l.timeoutProblem(o),
		difference("its priority", o.Priority, o.priority),
		l.betterTarget(o),
		l.betterLeader(o),
		l.betterRemoval(o),
		l.betterNeighbor(o),
		l.moreUrgentRepair(o),
	)
}

// falseFirst compares two conditions.
func falseFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case b:
		return -1
	}
	return 1
}

// compareTargets returns a negative number if the store a should receive r's peer on the store from
// rather than b. Isolation matters most, then ample space, and then a low weight.
func (l *leader) compareTargets(r *regionState, from, a, b uint64) int {
	isTight := func(store uint64) bool { return !l.hasSpace(store, r, schedule.PriorityBalance) }
	return cmp.Or(
		l.compareMoves(r, from, b, a),
		falseFirst(isTight(a), isTight(b)),
		cmp.Compare(l.plannedLoad(a, weight), l.plannedLoad(b, weight)),
	)
}

// bestTarget returns the best store that can receive r's peer on the store from now, or 0.
func (l *leader) bestTarget(r *regionState, from uint64, share schedule.Priority) uint64 {
	targets := l.targets(r, share)
	slices.SortStableFunc(targets, func(a, b uint64) int { return l.compareTargets(r, from, a, b) })
	return cmp.Or(targets...)
}

// bestIsolationMove returns the move that isolates the peers of r best, even if its target is busy.
// It returns zeros if no move improves their isolation.
func (l *leader) bestIsolationMove(r *regionState) (from, to uint64) {
	best := r.GetPeers()
	// A store without labels may share every failure domain.
	isLabeled := func(store uint64) bool {
		return cmp.Or(xslices.Map(l.rules.LocationLabels, l.info(store).Label)...) != ""
	}
	targets := xslices.Filter(l.possibleTargets(r, r.leaderStore(), schedule.PriorityPlacement), isLabeled)
	if len(targets) == 0 || cmp.Or(l.sharedDomains(l.rules.LocationLabels, best)...) == 0 {
		return 0, 0
	}
	for _, p := range r.GetPeers() {
		for _, store := range targets {
			if after := moved(r, p.GetStoreId(), store); l.compareIsolation(l.rules, after, best) > 0 {
				best, from, to = after, p.GetStoreId(), store
			}
		}
	}
	return from, to
}

// betterTarget describes a move that repairs or isolates the region better than o, or returns "".
func (l *leader) betterTarget(o *operator) string {
	r := o.origin
	if len(o.added) != 1 || !o.is(schedule.KindReplica, schedule.KindIsolation) {
		return ""
	}
	if o.is(schedule.KindIsolation) {
		from, to := l.bestIsolationMove(r)
		isAvailable := slices.Contains(l.targets(r, o.share()), to)
		if isAvailable && l.compareIsolation(l.rules, moved(r, from, to), o.result()) > 0 {
			return fmt.Sprintf("a move from s%d to s%d would isolate the peers better", from, to)
		}
	}
	from := cmp.Or(o.removed...)
	if best := l.bestTarget(r, from, o.share()); l.compareTargets(r, from, best, o.added[0].GetStoreId()) < 0 {
		return fmt.Sprintf("s%d has more space or less data", best)
	}
	return ""
}

// compareLeaders returns a negative number if the store a should receive a leader rather than b.
func (l *leader) compareLeaders(a, b uint64) int {
	return cmp.Or(
		falseFirst(l.evicts(a), l.evicts(b)),
		falseFirst(l.isSlow(a), l.isSlow(b)),
		cmp.Compare(l.plannedLoad(a, leaders), l.plannedLoad(b, leaders)),
	)
}

// bestFollower returns the best store for the leader of r among those that keep their peers, or 0.
func (l *leader) bestFollower(r *regionState, removed []uint64) uint64 {
	canLead := func(p *metapb.Peer) bool {
		return p.GetStoreId() != r.leaderStore() && l.isHealthy(r, p) && l.isUp(p.GetStoreId())
	}
	stores := xslices.Select(replaced(r, removed, nil), canLead, (*metapb.Peer).GetStoreId)
	slices.SortStableFunc(stores, l.compareLeaders)
	return cmp.Or(stores...)
}

// betterLeader checks the choice of a new leader when the old one is evicted or removed.
func (l *leader) betterLeader(o *operator) string {
	r := o.origin
	isChosenByOthers := o.is(schedule.KindScatter) || (o.onlyTransfers() && !o.is(schedule.KindEvictLeader))
	if o.newLeader == 0 || isChosenByOthers {
		return ""
	}
	switch best := l.bestFollower(r, o.removed); {
	case !o.onlyTransfers() && !slices.Contains(o.removed, r.leaderStore()):
		return "it transfers a leader that could stay"
	case best != 0 && (r.peerOn(o.newLeader) == nil || l.compareLeaders(best, o.newLeader) < 0):
		return fmt.Sprintf("s%d would be a better leader", best)
	}
	return ""
}

// compareRemovals returns a negative number if r should lose its peer on the store a rather than
// that on b. Isolation matters most, then a lack of space, and then a high weight.
func (l *leader) compareRemovals(r *regionState, a, b uint64) int {
	return cmp.Or(
		l.compareIsolation(l.rules, replaced(r, []uint64{b}, nil), replaced(r, []uint64{a}, nil)),
		falseFirst(l.mustShed(b), l.mustShed(a)),
		cmp.Compare(l.plannedLoad(b, weight), l.plannedLoad(a, weight)),
	)
}

// betterRemoval checks the repair of a region whose only problem is that it has too many peers.
func (l *leader) betterRemoval(o *operator) string {
	r := o.origin
	lacksVoters := xslices.Count(r.GetPeers(), isVoter) < l.cfg.Replicas
	switch {
	case !o.is(schedule.KindReplica) || lacksVoters || len(l.misplacedStores(r)) > 0:
		return ""
	case o.promoted != nil && !l.hasInterruptedMove(r):
		return "it promotes a surplus learner whose move is not worth resuming"
	case o.promoted == nil && l.hasInterruptedMove(r):
		return "it discards the learner of a move that is worth resuming"
	case len(o.removed) != 1:
		return ""
	}
	chosen := r.peerOn(o.removed[0])
	for _, p := range r.GetPeers() {
		isEquivalent := isVoter(p) == isVoter(chosen) && l.isHealthy(r, p) == l.isHealthy(r, chosen)
		leads := falseFirst(p.GetStoreId() == r.leaderStore(), chosen.GetStoreId() == r.leaderStore())
		if isEquivalent && cmp.Or(l.compareRemovals(r, p.GetStoreId(), chosen.GetStoreId()), leads) < 0 {
			return fmt.Sprintf("removing the peer on s%d would help more, or need no transfer", p.GetStoreId())
		}
	}
	return ""
}

// hasInterruptedMove reports whether the only surplus peer of r is the learner of a move that a
// split or an election has interrupted, and that is still worthwhile.
func (l *leader) hasInterruptedMove(r *regionState) bool {
	learners := xslices.Filter(r.GetPeers(), func(p *metapb.Peer) bool { return !isVoter(p) })
	endedSince := func(e endedOperator) bool { return e.at > r.splitAt }
	isSurplus := len(learners) == 1 && len(r.GetPeers()) == l.cfg.Replicas+1
	if !isSurplus || slices.ContainsFunc(l.endedOn(r.GetId()), endedSince) {
		return false
	}
	to := learners[0].GetStoreId()
	isWorse := func(p *metapb.Peer) bool { return l.compareRemovals(r, p.GetStoreId(), to) < 0 }
	isUsable := l.isUp(to) && !l.store(to).isLow(0 /* growth */) && !r.isDown(learners[0])
	return isUsable && slices.ContainsFunc(r.GetPeers(), isWorse)
}

// mergeTarget returns the smaller of the neighbors into which r may merge, or nil.
func (l *leader) mergeTarget(r *regionState) (best *regionState) {
	var left *regionState
	l.byStart.Descend(string(r.GetStartKey()), func(_ string, other *regionState) bool {
		left = other
		return other == r
	})
	right, _ := l.byStart.Get(string(r.GetEndKey()))
	for _, t := range []*regionState{left, right} {
		if t == nil || (!t.precedes(r) && !r.precedes(t)) || (best != nil && best.size <= t.size) {
			continue
		}
		if l.mergePairProblem(r, t) == "" && l.allHealthy(t) && l.operatorOn(t.GetId()) == nil {
			best = t
		}
	}
	return best
}

// betterNeighbor describes a neighbor into which o should merge its region instead, or returns "".
func (l *leader) betterNeighbor(o *operator) string {
	if !o.is(schedule.KindMerge) {
		return ""
	}
	best, chosen := l.mergeTarget(o.origin), l.regions[cmp.Or(o.OtherRegions...)]
	if best != nil && chosen != nil && best.size < chosen.size {
		return fmt.Sprintf("the neighbor %s is smaller", best)
	}
	return ""
}

// moreUrgentRepair describes a repair that waits for a slot, and with which o must not compete for
// disks and links. It returns "" if there is none.
//
// PD certainly knows of a repair only in the step in which the region has reported, and only if no
// operator has released a region or reserved space since then. It forgets the repair if it starts
// another operator for the region meanwhile, such as a split.
func (l *leader) moreUrgentRepair(o *operator) string {
	hasJustReleased := slices.ContainsFunc(l.ended, func(e endedOperator) bool {
		return e.at == l.now && (e.outcome != schedule.OutcomeFinished || len(e.OtherRegions) > 0)
	})
	competes := len(o.added)+len(o.removed) > 0 && !o.is(schedule.KindAdmin, schedule.KindScatter)
	if !competes || hasJustReleased || !l.isPatrolComplete() {
		return ""
	}
	unlimited := *l
	unlimited.cfg.Limits = schedule.Limits{OperatorsMax: math.MaxInt, OperatorsPerStoreMax: math.MaxInt}
	for _, r := range l.byStart.Values() {
		isKnown := r.isUnanswered && l.operatorOn(r.GetId()) == nil
		if isKnown && l.repairPriority(r) > o.priority && unlimited.omittedRepair(r) != "" {
			return fmt.Sprintf("the more urgent repair of %s is waiting", r)
		}
	}
	return ""
}
