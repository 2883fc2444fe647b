package pdcheck

import (
	"cmp"
	"fmt"
	"slices"

	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/region"
	"ordeal/internal/xslices"
	"ordeal/pd/schedule"
)

// isVoter reports whether p, which may be nil, votes in some configuration.
func isVoter(p *metapb.Peer) bool { return p != nil && p.GetRole() != metapb.PeerRole_Learner }

// isHealthy reports whether p is a voter on a live store that does not lag in r.
func (l *leader) isHealthy(r *regionState, p *metapb.Peer) bool {
	return isVoter(p) && l.info(p.GetStoreId()).Alive && !r.lags(p)
}

// allHealthy reports whether r has only healthy voters, in a single configuration.
func (l *leader) allHealthy(r *regionState) bool {
	isUnhealthy := func(p *metapb.Peer) bool { return !l.isHealthy(r, p) }
	return !region.IsJoint(r.Region) && !slices.ContainsFunc(r.GetPeers(), isUnhealthy)
}

// tolerance returns the number of further failures that r survives if it has the given peers. It is
// negative without a healthy quorum. A new voter counts as healthy, since it must catch up first.
func (l *leader) tolerance(r *regionState, peers []*metapb.Peer) int {
	healthy := xslices.Count(peers, func(p *metapb.Peer) bool {
		isNew := isVoter(p) && !isVoter(r.peer(p.GetId()))
		return isNew || l.isHealthy(r, p)
	})
	quorum := xslices.Count(peers, isVoter)/2 + 1
	return healthy - quorum
}

// quorumProblem checks that r has a healthy quorum, now and with the given peers.
func (l *leader) quorumProblem(r *regionState, after []*metapb.Peer) string {
	switch {
	case l.tolerance(r, r.GetPeers()) < 0:
		return "the region has no healthy quorum"
	case l.tolerance(r, after) < 0:
		return "it leaves no healthy quorum"
	}
	return ""
}

// hasEnoughVoters reports whether peers includes the desired number of voters, or as many as r.
func (l *leader) hasEnoughVoters(r *regionState, peers []*metapb.Peer) bool {
	return xslices.Count(peers, isVoter) >= min(xslices.Count(r.GetPeers(), isVoter), l.cfg.Replicas)
}

// compareIsolation returns a positive number if the peers in a share fewer failure domains than
// those in b, and a negative number if they share more. A wider domain outweighs all narrower ones.
func (l *leader) compareIsolation(rules schedule.Rules, a, b []*metapb.Peer) int {
	return slices.Compare(l.sharedDomains(rules.LocationLabels, b), l.sharedDomains(rules.LocationLabels, a))
}

// moved returns the peers of r with a new peer on one store in place of that on another, if any.
func moved(r *regionState, from, to uint64) []*metapb.Peer {
	return replaced(r, []uint64{from}, []*metapb.Peer{{StoreId: to}})
}

// compareMoves is like compareIsolation for two stores that could receive r's peer on the store
// from.
func (l *leader) compareMoves(r *regionState, from, a, b uint64) int {
	return l.compareIsolation(l.rules, moved(r, from, a), moved(r, from, b))
}

// sharedDomains counts, for each label, the pairs of peers that may share its failure domain.
func (l *leader) sharedDomains(labels []string, peers []*metapb.Peer) []int {
	pairs := make([]int, len(labels))
	for i, p := range peers {
		for _, q := range peers[:i] {
			for level, label := range labels {
				a := l.info(p.GetStoreId()).Label(label)
				b := l.info(q.GetStoreId()).Label(label)
				if a != "" && b != "" && a != b {
					break
				}
				pairs[level]++
			}
		}
	}
	return pairs
}

// saferAlternative describes another choice for a step of o with which the region would survive
// more failures, or returns "". It covers the operators whose purpose is safety. The others start
// from a healthy region, and optionalMoveProblem compares them with doing nothing.
func (l *leader) saferAlternative(o *operator) string {
	if !o.is(schedule.KindReplica, schedule.KindIsolation) {
		return ""
	}
	return cmp.Or(l.saferRemoval(o), l.saferTarget(o), l.saferPromotion(o))
}

// saferRemoval describes a peer that o should remove instead, or returns "". A peer that must leave
// its store is compared only with others that must.
func (l *leader) saferRemoval(o *operator) string {
	r := o.origin
	if len(o.removed) != 1 {
		return ""
	}
	chosen := r.peerOn(o.removed[0])
	mustLeave := !l.keepsPeers(chosen.GetStoreId())
	planned := o.result()
	for _, p := range r.GetPeers() {
		other := replaced(r, []uint64{p.GetStoreId()}, o.added)
		if (mustLeave && l.keepsPeers(p.GetStoreId())) || !l.hasEnoughVoters(r, other) {
			continue
		}
		if l.tolerance(r, other) > l.tolerance(r, planned) {
			return fmt.Sprintf("the region would survive more failures without %s instead", region.FormatPeer(p))
		}
		isEquivalent := isVoter(p) == isVoter(chosen) && l.isHealthy(r, p) == l.isHealthy(r, chosen)
		if !mustLeave && isEquivalent && l.compareIsolation(o.rules, other, planned) > 0 {
			return fmt.Sprintf("the peers would be better isolated without %s instead", region.FormatPeer(p))
		}
	}
	return ""
}

// saferTarget describes a store that should receive o's new peer instead, or returns "".
func (l *leader) saferTarget(o *operator) string {
	if len(o.added) != 1 {
		return ""
	}
	from := cmp.Or(o.removed...)
	for _, store := range l.possibleTargets(o.origin, from, o.share()) {
		if l.compareMoves(o.origin, from, store, o.added[0].GetStoreId()) > 0 {
			return fmt.Sprintf("the new peer would be better isolated on s%d", store)
		}
	}
	return ""
}

// possibleTargets returns the stores for which PD must wait if they isolate the replacement of r's
// peer on the store from, if any, best. They may be busy, or disconnected while that peer is alive.
func (l *leader) possibleTargets(r *regionState, from uint64, share schedule.Priority) (stores []uint64) {
	for i := range l.view {
		store := l.view[i].ID()
		isAvailable := l.isUp(store) || (l.keepsPeers(store) && l.info(from).Alive)
		if isAvailable && r.peerOn(store) == nil && l.hasSpace(store, r, share) {
			stores = append(stores, store)
		}
	}
	return stores
}

// targets returns the stores that can receive a peer of r now.
func (l *leader) targets(r *regionState, share schedule.Priority) []uint64 {
	moves := l.moves()
	_, limit := l.limits(false /* onlyTransfers */, share)
	return xslices.Filter(l.possibleTargets(r, 0 /* from */, share), func(store uint64) bool {
		return l.targetProblem(r, store) == "" && countOn(moves, store) < limit
	})
}

// voluntaryTarget returns one of the targets that is not slow, and isolates r's peer on the store
// from no worse. It returns 0 if there is none.
func (l *leader) voluntaryTarget(r *regionState, from uint64, targets []uint64) uint64 {
	accepts := func(to uint64) bool { return !l.isSlow(to) && l.compareMoves(r, from, to, from) >= 0 }
	return xslices.Find(targets, accepts)
}

// saferPromotion describes a learner that o should promote instead, or returns "".
func (l *leader) saferPromotion(o *operator) string {
	r := o.origin
	isReady := func(p *metapb.Peer) bool { return !isVoter(p) && l.isUp(p.GetStoreId()) && !r.lags(p) }
	if o.promoted == nil || isReady(o.promoted) {
		return ""
	}
	if p := xslices.Find(r.GetPeers(), isReady); p != nil {
		return fmt.Sprintf("the learner %s is healthier", region.FormatPeer(p))
	}
	return ""
}

// misplacedStores returns the stores that the peers of r must leave.
func (l *leader) misplacedStores(r *regionState) []uint64 {
	mustLeave := func(p *metapb.Peer) bool { return !l.keepsPeers(p.GetStoreId()) }
	return xslices.Select(r.GetPeers(), mustLeave, (*metapb.Peer).GetStoreId)
}

// omittedRepair describes a repair of r that nothing prevents, or returns "". It compares doing
// nothing with its alternatives.
func (l *leader) omittedRepair(r *regionState) string {
	peers := r.GetPeers()
	voters := xslices.Count(peers, isVoter)
	misplaced := l.misplacedStores(r)
	isIntact := len(misplaced) == 0 && voters == l.cfg.Replicas && voters == len(peers)
	if isIntact || !l.canRepair(r) || l.mayYield(r) {
		return ""
	}
	// PD may begin with any of the misplaced peers.
	lacksTarget := func(from uint64) bool { return !l.hasTarget(r, from) }
	isNeeded := func(store uint64) bool {
		return store == r.leaderStore() || l.tolerance(r, replaced(r, []uint64{store}, nil)) < 0
	}
	isPromotable := func(p *metapb.Peer) bool { return !isVoter(p) && l.keepsPeers(p.GetStoreId()) }
	switch {
	case len(misplaced) > 0 && len(peers) <= l.cfg.Replicas && !slices.ContainsFunc(misplaced, lacksTarget):
		return fmt.Sprintf("the peer on s%d can be replaced", misplaced[0])
	case len(misplaced) > 0 && len(peers) > l.cfg.Replicas && !slices.ContainsFunc(misplaced, isNeeded):
		return fmt.Sprintf("the peer on s%d needs no replacement", misplaced[0])
	case (len(misplaced) > 0 || voters < l.cfg.Replicas) && slices.ContainsFunc(peers, isPromotable):
		return "a learner can be promoted"
	case len(misplaced) > 0:
		return ""
	case len(peers) < l.cfg.Replicas && l.hasTarget(r, 0 /* from */):
		return "a peer can be added"
	case len(peers) > l.cfg.Replicas:
		return "a peer can be removed"
	}
	return ""
}

// The results of risk, from lowest to highest.
const (
	riskNone   = iota // the region has enough voters that work or may soon return
	riskShort         // it has too few
	riskQuorum        // it has too few or a dead one, and survives no further failure
)

// risk ranks r by the urgency of its repair.
func (l *leader) risk(r *regionState) int {
	works := func(p *metapb.Peer) bool {
		return isVoter(p) && (l.info(p.GetStoreId()).Alive || l.keepsPeers(p.GetStoreId()))
	}
	working := xslices.Count(r.GetPeers(), works)
	survivesFailure := l.tolerance(r, r.GetPeers()) > 0
	switch {
	case working >= l.cfg.Replicas && (survivesFailure || working == region.CountVoters(r.Region)):
		return riskNone
	case survivesFailure:
		return riskShort
	}
	return riskQuorum
}

// repairPriority returns the priority of an operator that repairs r.
func (l *leader) repairPriority(r *regionState) schedule.Priority {
	return [...]schedule.Priority{
		riskNone:   schedule.PriorityRemoval,
		riskShort:  schedule.PriorityRepair,
		riskQuorum: schedule.PriorityQuorum,
	}[l.risk(r)]
}

// mayYield reports whether the repair of r may have to wait, because a more urgent region waits for
// a running move to end.
func (l *leader) mayYield(r *regionState) bool {
	own := l.risk(r)
	isMoreUrgent := func(other *regionState) bool {
		return l.risk(other) > own || (region.IsJoint(other.Region) && own == riskNone)
	}
	return len(l.moves()) > 0 && slices.ContainsFunc(l.byStart.Values(), isMoreUrgent)
}

// hasTarget reports whether a store can receive the peer that replaces r's peer on the store from,
// if any, and PD has no reason to wait for another.
func (l *leader) hasTarget(r *regionState, from uint64) bool {
	to := l.bestTarget(r, from, l.repairPriority(r))
	if to == 0 {
		return false
	}
	o := l.planMove(schedule.KindReplica, r, xslices.Without([]uint64{from}, 0), []uint64{to})
	return l.saferTarget(o) == "" && l.prematureProblem(o) == ""
}

// canRepair reports whether r can change its members, and no operator, limit or pause is in the
// way. A repair preempts a less urgent operator that would leave all misplaced peers where they
// are.
func (l *leader) canRepair(r *regionState) bool {
	if o := l.operatorOn(r.GetId()); o != nil {
		misplaced := l.misplacedStores(r)
		isUseless := len(misplaced) > 0 && len(xslices.Difference(misplaced, o.removed)) == len(misplaced)
		if o.Region != r.GetId() || o.urgency() >= schedule.PriorityRemoval || !isUseless {
			return false
		}
	}
	moves := l.moves()
	total, perStore := l.limits(false /* onlyTransfers */, l.repairPriority(r))
	isAtLimit := func(p *metapb.Peer) bool { return countOn(moves, p.GetStoreId()) >= perStore }
	isLimited := len(moves) >= total || slices.ContainsFunc(r.GetPeers(), isAtLimit)
	if isLimited || region.IsJoint(r.Region) || !l.runs(schedule.KindReplica, 0 /* store */) {
		return false
	}
	return l.isHealthy(r, r.peerOn(r.leaderStore())) && l.tolerance(r, r.GetPeers()) >= 0
}
