package pdcheck

import (
	"cmp"
	"fmt"
	"slices"

	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/region"
	"ordeal/internal/xslices"
	"ordeal/pd/core"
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

// saferTarget describes a store that should receive o's new peer instead, or returns "". A store
// that is only busy counts too, since PD must wait for it.
func (l *leader) saferTarget(o *operator) string {
	for i := range l.view {
		store := l.view[i].ID()
		if len(o.added) != 1 || !l.isUp(store) || o.origin.peerOn(store) != nil || !l.hasAmpleSpace(store, o.origin) {
			continue
		}
		other := replaced(o.origin, o.removed, []*metapb.Peer{{StoreId: store}})
		if l.compareIsolation(o.rules, other, o.result()) > 0 {
			return fmt.Sprintf("the new peer would be better isolated on s%d", store)
		}
	}
	return ""
}

// targets returns the stores that can certainly receive a peer of r now.
func (l *leader) targets(r *regionState) (stores []uint64) {
	moves := l.moves()
	_, limit := l.moveLimits(l.risk(r) > riskNone)
	for i := range l.view {
		store := l.view[i].ID()
		if l.targetProblem(r, store) == "" && l.hasAmpleSpace(store, r) && countOn(moves, store) < limit {
			stores = append(stores, store)
		}
	}
	return stores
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

// misplacedPeer returns a peer of r that must leave its store, or nil.
func (l *leader) misplacedPeer(r *regionState) *metapb.Peer {
	return xslices.Find(r.GetPeers(), func(p *metapb.Peer) bool { return !l.keepsPeers(p.GetStoreId()) })
}

// omittedRepair describes a repair of r that nothing prevents, or returns "". It compares doing
// nothing with its alternatives.
func (l *leader) omittedRepair(r *regionState) string {
	peers := r.GetPeers()
	voters := xslices.Count(peers, isVoter)
	misplaced := l.misplacedPeer(r)
	isIntact := misplaced == nil && voters == l.cfg.Replicas && voters == len(peers)
	if isIntact || !l.canRepair(r) {
		return ""
	}
	hasTarget := len(l.targets(r)) > 0 && !l.mayAwaitTarget(r)
	switch {
	case l.mayYield(r):
		return ""
	case misplaced != nil && len(peers) <= l.cfg.Replicas && hasTarget:
		return fmt.Sprintf("the peer %s can be replaced", region.FormatPeer(misplaced))
	case misplaced != nil:
		return ""
	case voters < min(len(peers), l.cfg.Replicas):
		return "a learner can be promoted"
	case len(peers) < l.cfg.Replicas && hasTarget:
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

// mayYield reports whether the repair of r may have to wait, because a more urgent region waits for
// a running move to end.
func (l *leader) mayYield(r *regionState) bool {
	own := l.risk(r)
	isMoreUrgent := func(other *regionState) bool {
		return l.risk(other) > own || (region.IsJoint(other.Region) && own == riskNone)
	}
	return len(l.moves()) > 0 && slices.ContainsFunc(l.byStart.Values(), isMoreUrgent)
}

// mayAwaitTarget reports whether PD may be waiting for a store that cannot receive a peer of r now,
// because that store would isolate the peer better than all that can. The replacement of a dead peer
// may also wait for a busy store that is lighter than one of those.
func (l *leader) mayAwaitTarget(r *regionState) bool {
	// The new peer may replace any peer that must leave, and otherwise replaces none.
	choices := xslices.Select(r.GetPeers(), func(p *metapb.Peer) bool { return !l.keepsPeers(p.GetStoreId()) },
		(*metapb.Peer).GetStoreId)
	if len(choices) == 0 {
		choices = []uint64{0}
	}
	targets := l.targets(r)
	for _, removed := range choices {
		if removed != 0 && l.isDead(removed) && l.hasLighterBusyStore(r, targets) {
			return true
		}
		with := func(store uint64) []*metapb.Peer {
			return replaced(r, []uint64{removed}, []*metapb.Peer{{StoreId: store}})
		}
		for i := range l.view {
			store := l.view[i].ID()
			isAsGood := func(target uint64) bool { return l.compareIsolation(l.rules, with(target), with(store)) >= 0 }
			if l.keepsPeers(store) && r.peerOn(store) == nil && !slices.ContainsFunc(targets, isAsGood) {
				return true
			}
		}
	}
	return false
}

// hasLighterBusyStore reports whether a store without a peer of r is at its limit, and may end up
// lighter than one of the targets.
func (l *leader) hasLighterBusyStore(r *regionState, targets []uint64) bool {
	moves := l.moves()
	_, limit := l.moveLimits(l.risk(r) > riskNone)
	// The running moves may add up to this weight to a store, or take it away.
	inFlight := xslices.Sum(moves, func(o *operator) int64 {
		if moved := l.regions[o.Region]; moved != nil {
			return core.Weight(moved.size)
		}
		return 0
	})
	return slices.ContainsFunc(l.view, func(s core.StoreInfo) bool {
		isHeavier := func(target uint64) bool { return s.Counts.Weight-inFlight < l.info(target).Counts.Weight+inFlight }
		isBusy := r.peerOn(s.ID()) == nil && countOn(moves, s.ID()) >= limit
		return isBusy && slices.ContainsFunc(targets, isHeavier)
	})
}

// canRepair reports whether r can change its members, and no operator or limit is in the way.
func (l *leader) canRepair(r *regionState) bool {
	moves := l.moves()
	total, perStore := l.moveLimits(l.risk(r) > riskNone)
	isAtLimit := func(p *metapb.Peer) bool { return countOn(moves, p.GetStoreId()) >= perStore }
	isLimited := len(moves) >= total || slices.ContainsFunc(r.GetPeers(), isAtLimit)
	if l.operatorOn(r.GetId()) != nil || isLimited || region.IsJoint(r.Region) {
		return false
	}
	return l.isHealthy(r, r.peerOn(r.leaderStore())) && l.tolerance(r, r.GetPeers()) >= 0
}
