package pdcheck

import (
	"cmp"
	"fmt"
	"slices"

	"ordeal/internal/phrase"
	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/region"
	"ordeal/internal/xslices"
	"ordeal/pd"
	"ordeal/pd/core"
	"ordeal/pd/schedule"
)

// An operator is due if it meets all preconditions of planProblem. To find one, this file proposes
// the operators that each checker and scheduler could create. PD need not start any particular one,
// but it must not rest while one is due.

// One decision of PD considers only so many regions and stores, so it may overlook work in a larger
// cluster.
const searchedRegionsMax, searchedStoresMax = 32, 8

// scatterMissesMax bounds the peers in a row that scatters leave in place although they could move.
// Each stays with a probability of at most 1/2.
const scatterMissesMax = 40

// onScheduled checks that a tick has left nothing undone.
func (l *leader) onScheduled(e pd.Scheduled) {
	l.adoptStores(e.Stores)
	for _, o := range l.running {
		problem := "the region no longer exists"
		if r := l.regions[o.Region]; r != nil {
			l.observeCatchUp(o, r)
			problem = l.overdueReason(o)
		}
		l.verify(Operator, problem, "operator %s is still running", o)
	}
	for i := range l.view {
		store := l.view[i].ID()
		if problem := l.omittedRelief(store); problem != "" {
			l.verify(Space, problem, "PD moves no replica off %s, which is low on space", phrase.Store(store))
		}
		if problem := l.omittedTombstone(store); problem != "" {
			l.verify(Work, problem, "PD has not finished the removal of %s", phrase.Store(store))
		}
	}

	// A new operator may create work for a scheduler that has already had its turn.
	rests := !slices.ContainsFunc(l.running, func(o *operator) bool { return o.Start == l.now })
	if rests && l.isPatrolComplete() && len(l.regions) <= searchedRegionsMax {
		l.checkRest()
	}
	l.patrolsAll = len(l.regions) < l.cfg.RegionsPerTick
}

// isPatrolComplete reports whether a tick at this moment checks all regions.
func (l *leader) isPatrolComplete() bool {
	return l.patrolsAll && len(l.regions) < l.cfg.RegionsPerTick
}

// checkRest checks that no operator is due. A limit that is reached anywhere excuses all work but
// repairs, since schedulers stop at their first rejection, and yield to more urgent work that
// waits.
func (l *leader) checkRest() {
	isLimited := l.isLimited()
	for _, r := range l.byStart.Values() {
		l.verify(Repair, l.omittedRepair(r), "PD started no operator for %s", r)
		if isLimited || l.operatorOn(r.GetId()) != nil || !l.info(r.leaderStore()).Alive {
			continue
		}
		for _, o := range slices.Concat(l.proposeForRegion(r), l.proposeTransfers(r), l.proposeMoves(r)) {
			if l.planProblem(o) == "" {
				l.verify(Work, l.describeDue(o), "PD started no %s operator for %s", o.Kind, r)
			}
		}
	}
}

// describeDue describes the steps of an operator that is due, and the loads that call for it.
func (l *leader) describeDue(o *operator) string {
	steps := xslices.Join(o.Steps, ", then ", func(step schedule.Step) string { return fmt.Sprint(step) })
	text := fmt.Sprintf("%q meets all preconditions", steps)
	if m, balances := o.balancedMeasure(); balances {
		from, to := o.ends()
		text += fmt.Sprintf("; s%d has a load of %d, s%d of %d, and the region of %d",
			from, l.plannedLoad(from, m), to, l.plannedLoad(to, m), o.origin.load(m))
	}
	return text
}

// isLimited reports whether any limit for the least urgent operators is reached.
func (l *leader) isLimited() bool {
	return slices.ContainsFunc([]bool{false, true}, func(onlyTransfers bool) bool {
		group := l.group(onlyTransfers)
		total, perStore := l.limits(onlyTransfers, schedule.PriorityBalance)
		isAtLimit := func(s core.StoreInfo) bool { return countOn(group, s.ID()) >= perStore }
		return len(group) >= total || slices.ContainsFunc(l.view, isAtLimit)
	})
}

// proposeForRegion returns the operators that the checkers could create for r, apart from repairs.
func (l *leader) proposeForRegion(r *regionState) (proposed []*operator) {
	if region.IsJoint(r.Region) {
		return []*operator{l.plan(schedule.KindJointState, r, schedule.LeaveJoint{})}
	}
	if r.size > 0 && (reaches(r.size, l.rules.SplitBytes) || reaches(r.keys, l.rules.SplitKeys)) {
		proposed = append(proposed, l.plan(schedule.KindSplit, r, schedule.SplitRegion{}))
	}
	if l.runs(schedule.KindIsolation, 0 /* store */) {
		if from, to := l.bestIsolationMove(r); to != 0 {
			proposed = append(proposed, l.planMove(schedule.KindIsolation, r, []uint64{from}, []uint64{to}))
		}
	}
	if !l.runs(schedule.KindMerge, 0 /* store */) {
		return proposed
	}
	if target := l.mergeTarget(r); target != nil {
		o := l.planMerge(schedule.KindMerge, r, target)
		if to := xslices.Difference(target.stores(), r.stores()); len(to) > 0 {
			o = l.planMove(schedule.KindMerge, r, xslices.Difference(r.stores(), target.stores()), to)
			o.OtherRegions = []uint64{target.GetId()}
		}
		proposed = append(proposed, o)
	}
	return proposed
}

// proposeTransfers returns the leader transfers that the schedulers could create for r.
func (l *leader) proposeTransfers(r *regionState) (proposed []*operator) {
	from := r.leaderStore()
	for _, to := range xslices.Without(r.stores(), from) {
		propose := func(kind schedule.Kind, applies bool) {
			if applies {
				proposed = append(proposed, l.plan(kind, r, schedule.TransferLeader{From: from, To: to}))
			}
		}
		propose(schedule.KindEvictLeader, l.evicts(from))
		propose(schedule.KindGrantLeader, l.isGranted(to))
		propose(schedule.KindBalanceLeader, l.evensOut(r, from, to, leaders))
		propose(schedule.KindHotRegion, l.evensOut(r, from, to, requests))
	}
	return proposed
}

// proposeMoves returns the moves of one peer that the schedulers could create for r.
func (l *leader) proposeMoves(r *regionState) (proposed []*operator) {
	if !l.allHealthy(r) {
		return nil
	}
	// While balance-region waits for one store, it defers more than the premature moves.
	mayWait := slices.ContainsFunc(l.view, func(s core.StoreInfo) bool {
		return s.State == core.StoreDisconnected || l.isOverloaded(s.ID())
	})
	for _, to := range l.targets(r, schedule.PriorityBalance) {
		for _, from := range r.stores() {
			propose := func(kind schedule.Kind, applies bool) {
				if applies && l.runs(kind, 0 /* store */) {
					proposed = append(proposed, l.planMove(kind, r, []uint64{from}, []uint64{to}))
				}
			}
			propose(schedule.KindBalanceRegion, !mayWait && l.evensOut(r, from, to, weight))
			propose(schedule.KindHotRegion, l.evensOut(r, from, to, writes))
		}
	}
	return proposed
}

// evensOut reports whether moving r's load between two stores would reduce their difference, and
// whether PD would certainly consider both.
func (l *leader) evensOut(r *regionState, from, to uint64, m measure) bool {
	load := r.load(m)
	if (m == requests || m == writes) && !reaches(uint64(load), l.rules.HotBytes) {
		return false
	}
	return l.plannedLoad(from, m)-l.plannedLoad(to, m) > load &&
		xslices.Count(l.view, func(s core.StoreInfo) bool { return s.State == core.StoreUp }) <= searchedStoresMax
}

// onScattered checks that random placements sometimes move a peer. hasMoved is true if the latest
// one, that of r, does. A limit or a lack of leaders may discard the placements that move peers.
func (l *leader) onScattered(r *regionState, hasMoved bool) {
	cannotLead := func(store uint64) bool { return l.leaderHandicap(store) != "" }
	if hasMoved {
		l.scatterMisses = 0
	}
	// The repairs of the same tick may leave work waiting, to which all moves yield.
	mayYield := slices.ContainsFunc(l.moves(), func(o *operator) bool { return o.Start == l.now })
	if hasMoved || mayYield || l.isLimited() || slices.ContainsFunc(r.stores(), cannotLead) {
		return
	}
	targets := l.targets(r, schedule.PriorityBalance)
	movable := xslices.Count(r.stores(), func(from uint64) bool { return l.voluntaryTarget(r, from, targets) != 0 })
	l.scatterMisses += max(movable-1, 0) // one peer always stays
	if l.scatterMisses > scatterMissesMax {
		l.verify(Work, fmt.Sprintf("%d peers in a row have stayed", l.scatterMisses), "PD scatters no peer of %s", r)
	}
}

// plan returns an operator that PD could start for r.
func (l *leader) plan(kind schedule.Kind, r *regionState, steps ...schedule.Step) *operator {
	return l.newOperator(&schedule.Operator{Region: r.GetId(), Kind: kind, Reason: "omitted", Steps: steps}, r)
}

// planMerge returns an operator that merges r into target.
func (l *leader) planMerge(kind schedule.Kind, r, target *regionState) *operator {
	o := l.plan(kind, r, schedule.MergeInto{Target: target.Region})
	o.OtherRegions = []uint64{target.GetId()}
	return o
}

// planMove returns an operator that replaces the peers of r on some stores with peers on others. It
// transfers a leader that must leave to the best follower, or else to the only new peer.
func (l *leader) planMove(kind schedule.Kind, r *regionState, from, to []uint64) *operator {
	var steps []schedule.Step
	for _, store := range to {
		steps = append(steps, schedule.AddPeer{Store: store}) // its ID is not allocated yet
	}
	if slices.Contains(from, r.leaderStore()) {
		if next := l.bestFollower(r, from); next != 0 || len(to) == 1 {
			steps = append(steps, schedule.TransferLeader{From: r.leaderStore(), To: cmp.Or(next, to[0])})
		}
	}
	for _, store := range from {
		steps = append(steps, schedule.RemovePeer{Store: store, PeerID: r.peerOn(store).GetId()})
	}
	return l.plan(kind, r, steps...)
}

// stores returns the stores of r's peers.
func (r *regionState) stores() []uint64 { return xslices.Map(r.GetPeers(), (*metapb.Peer).GetStoreId) }
