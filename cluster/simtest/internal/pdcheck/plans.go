package pdcheck

import (
	"cmp"
	"fmt"
	"slices"

	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/xslices"
	"ordeal/pd/schedule"
)

// planProblem returns the first reason why o must not start, or "". Each of the functions that it
// calls does the same for one group of preconditions.
func (l *leader) planProblem(o *operator) string {
	for _, check := range []func(*operator) string{
		l.schedulerProblem,
		l.regionProblem,
		l.limitProblem,
		l.newPeerProblem,
		l.membershipProblem,
		l.optionalMoveProblem,
		l.newLeaderProblem,
		func(o *operator) string { return splitProblem(o, o.origin) },
		l.mergePlanProblem,
		l.balanceProblem,
	} {
		if problem := check(o); problem != "" {
			return problem
		}
	}
	return ""
}

// regionProblem checks that the region can execute an operator.
func (l *leader) regionProblem(o *operator) string {
	r := o.origin
	switch {
	case !l.info(r.leaderStore()).Alive && !o.is(schedule.KindEvictLeader):
		return "the region has no live leader"
	case o.onlyTransfers():
		return "" // it is safe in any configuration
	case region.IsJoint(r.Region) != o.is(schedule.KindJointState):
		return "a joint configuration must be left first, and no other can be left"
	case r.peerOn(r.leaderStore()).GetRole() == metapb.PeerRole_DemotingVoter:
		return "the leader is being demoted"
	}
	return ""
}

// newPeerProblem checks the stores that receive peers.
func (l *leader) newPeerProblem(o *operator) string {
	var chosen []uint64
	for _, p := range o.added {
		store := p.GetStoreId()
		if problem := l.targetProblem(o.origin, store); problem != "" {
			return fmt.Sprintf("s%d %s", store, problem)
		}
		if slices.Contains(chosen, store) {
			return fmt.Sprintf("s%d receives two peers", store)
		}
		chosen = append(chosen, store)
	}
	return ""
}

// membershipProblem checks the number of peers and voters that result, and their quorum.
func (l *leader) membershipProblem(o *operator) string {
	r := o.origin
	if len(o.added)+len(o.removed) == 0 {
		return ""
	}
	after := o.result()
	isRepairMove := o.is(schedule.KindReplica) && len(o.added) > 0
	switch {
	case !l.hasEnoughVoters(r, after):
		return "it leaves too few voters"
	case len(after) < min(len(r.GetPeers()), l.cfg.Replicas):
		return "it leaves too few peers"
	case len(after) > max(len(r.GetPeers()), l.cfg.Replicas):
		return "it leaves too many peers"
	case isRepairMove && slices.ContainsFunc(o.removed, l.keepsPeers):
		return "it replaces a peer that may stay"
	case slices.Contains(o.removed, cmp.Or(o.newLeader, r.leaderStore())):
		return "it removes the leader"
	}
	return l.quorumProblem(r, after)
}

// optionalMoveProblem checks a move that is not a repair. Such a move must take no risk.
func (l *leader) optionalMoveProblem(o *operator) string {
	r := o.origin
	if len(o.added) == 0 || o.is(schedule.KindReplica) {
		return ""
	}
	if len(r.GetPeers()) != l.cfg.Replicas && !o.is(schedule.KindAdmin) {
		return fmt.Sprintf("it moves a region that has %d of %d peers", len(r.GetPeers()), l.cfg.Replicas)
	}
	for _, p := range r.GetPeers() {
		isReplaced := isVoter(p) && slices.Contains(o.removed, p.GetStoreId())
		if !isReplaced && !l.isHealthy(r, p) {
			return fmt.Sprintf("it moves a region whose peer %s is not healthy", region.FormatPeer(p))
		}
	}
	switch gain := l.isolationGain(r, o.result()); {
	case gain < 0 && !o.is(schedule.KindAdmin, schedule.KindMerge):
		return "it reduces the isolation"
	case gain <= 0 && o.is(schedule.KindIsolation):
		return "it does not improve the isolation"
	}
	return ""
}

// newLeaderProblem checks the store to which leadership is transferred.
func (l *leader) newLeaderProblem(o *operator) string {
	r := o.origin
	if o.newLeader == 0 {
		return ""
	}
	couldLead := func(p *metapb.Peer) bool {
		return l.isHealthy(r, p) && l.isUp(p.GetStoreId()) && !l.evicts(p.GetStoreId())
	}
	hasChoice := o.onlyTransfers() || slices.ContainsFunc(replaced(r, o.removed, nil), couldLead)
	isOrdered := o.onlyTransfers() && o.is(schedule.KindAdmin)
	balances := o.onlyTransfers() && o.is(schedule.KindBalanceLeader, schedule.KindHotRegion)
	switch {
	case o.newLeader == r.leaderStore():
		return "the new leader already leads"
	case !l.isUp(o.newLeader):
		return "the new leader's store is not up"
	case r.peerOn(o.newLeader) != nil && !l.isHealthy(r, r.peerOn(o.newLeader)):
		return "the new leader is not a healthy voter"
	case l.evicts(o.newLeader) && hasChoice && !isOrdered:
		return "the new leader's store evicts leaders"
	case (balances || o.is(schedule.KindGrantLeader)) && l.isGranted(r.leaderStore()):
		return "the old leader's store is granted leaders"
	}
	return ""
}

// splitProblem checks that r, which PD splits for its size, is not known to be small, to have a
// single key, or to be empty, in which case it reports one byte.
func splitProblem(o *operator, r *regionState) string {
	isLarge := reaches(r.size, o.rules.SplitBytes) || reaches(r.keys, o.rules.SplitKeys)
	if o.is(schedule.KindSplit) && r.size > 0 && (!isLarge || r.keys == 1 || r.size == 1) {
		return fmt.Sprintf("%d B and %d keys are too little to split", r.size, r.keys)
	}
	return ""
}

// reaches reports whether n is at least limit. A limit of 0 is disabled.
func reaches(n, limit uint64) bool { return limit > 0 && n >= limit }

// exceeds reports whether n is above limit. A limit of 0 is disabled.
func exceeds(n, limit uint64) bool { return limit > 0 && n > limit }

// mergePlanProblem checks a merge, or the move that prepares one.
func (l *leader) mergePlanProblem(o *operator) string {
	if !hasStep[schedule.MergeInto](o) && !o.is(schedule.KindMerge) {
		return ""
	}
	if len(o.OtherRegions) != 1 || l.regions[o.OtherRegions[0]] == nil {
		return "it does not reserve the target"
	}
	target := l.regions[o.OtherRegions[0]]
	if !l.info(target.leaderStore()).Alive {
		return "the target has no live leader"
	}
	problem := l.mergeProblem(o.origin, o.result(), target)
	if problem != "" || o.is(schedule.KindAdmin) {
		return problem
	}
	return l.mergePairProblem(o.origin, target)
}

// mergePairProblem checks two regions that PD has chosen to merge.
func (l *leader) mergePairProblem(source, target *regionState) string {
	if problem := mergedSizeProblem(l.rules, source, target); problem != "" {
		return problem
	}
	return cmp.Or(l.mergePartProblem(l.rules, source), l.mergePartProblem(l.rules, target))
}

// mergeProblem checks that source, once it has the given peers, can merge into target.
func (l *leader) mergeProblem(source *regionState, peers []*metapb.Peer, target *regionState) string {
	shared := xslices.Count(peers, func(p *metapb.Peer) bool { return target.peerOn(p.GetStoreId()) != nil })
	switch {
	case !source.precedes(target) && !target.precedes(source):
		return fmt.Sprintf("the target %s is not adjacent", target)
	case shared != len(peers) || shared != len(target.GetPeers()):
		return fmt.Sprintf("the target %s is on other stores", target)
	case !l.allHealthy(source) || !l.allHealthy(target):
		return fmt.Sprintf("the source or the target %s has an unhealthy peer", target)
	}
	return ""
}

// mergedSizeProblem checks the sizes of two regions that PD has chosen to merge.
func mergedSizeProblem(rules schedule.Rules, source, target *regionState) string {
	switch {
	case rules.MergeBytes == 0 && rules.MergeKeys == 0:
		return "merging is disabled"
	case source.size == 0 || target.size == 0:
		return "a size is unknown"
	case exceeds(source.size, rules.MergeBytes) || exceeds(source.keys, rules.MergeKeys):
		return "the source is too large"
	case reaches(source.size+target.size, rules.SplitBytes), reaches(source.keys+target.keys, rules.SplitKeys):
		return "the result would be split again"
	}
	return ""
}

// mergePartProblem checks one of two regions that PD has chosen to merge.
func (l *leader) mergePartProblem(rules schedule.Rules, r *regionState) string {
	load := r.perSecond(r.traffic.GetKeysRead()) + r.perSecond(r.traffic.GetKeysWritten())
	switch {
	case l.now.Sub(r.splitAt) < rules.SplitMergeInterval:
		return fmt.Sprintf("region %d may have been split only %v ago", r.GetId(), l.now.Sub(r.splitAt))
	case rules.MergeLoadMax > 0 && r.traffic.GetInterval() == nil:
		return fmt.Sprintf("the load of region %d is unknown", r.GetId())
	case exceeds(load, rules.MergeLoadMax):
		return fmt.Sprintf("region %d serves %d keys per second", r.GetId(), load)
	}
	return ""
}

// hasStep reports whether o has a step of type S.
func hasStep[S schedule.Step](o *operator) bool {
	return slices.ContainsFunc(o.Steps, func(step schedule.Step) bool {
		_, ok := step.(S)
		return ok
	})
}
