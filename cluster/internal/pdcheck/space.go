package pdcheck

import (
	"fmt"
	"slices"

	"ordeal/internal/phrase"
	"ordeal/internal/proto/metapb"
	"ordeal/pd"
	"ordeal/pd/core"
	"ordeal/pd/schedule"
)

const (
	// amplePercent is the share of its capacity with which a store is a valid target of any move.
	amplePercent = 30
	// searchedPeersMax is the number of a store's peers up to which one decision of PD considers
	// them all.
	searchedPeersMax = 1024
)

// isLow reports whether the store would be low on space if its data grew by the given number of
// bytes, which may be negative.
func (s *storeState) isLow(growth int64) bool {
	free := int64(s.stats.GetAvailable()) - growth
	usable := int64(s.stats.GetAvailable() + s.stats.GetUsedSize())
	usesLittle := s.stats.GetUsedSize() > 0 && free >= usable/100*freePercentMin
	if free > newStoreBytes && (s.peers < newStorePeers || usesLittle) {
		return false
	}
	capacity := int64(s.stats.GetCapacity())
	return capacity > 0 && free < capacity/100*freePercentMin
}

// hasAmpleSpace reports whether a store has so much space that PD has no reason to keep a peer of r
// from it, even if all running moves went there too.
func (l *leader) hasAmpleSpace(store uint64, r *regionState) bool {
	stats := l.store(store).stats
	needed := stats.GetCapacity()/100*amplePercent + l.info(store).Arriving + r.size
	for _, o := range l.moves() {
		if moved := l.regions[o.Region]; moved != nil {
			needed += moved.size
		}
	}
	fits := stats.GetAvailable() >= needed && stats.GetUsedSize()+needed <= stats.GetCapacity()
	return fits || stats.GetCapacity() == 0
}

// reliefProblem checks that an operator that frees space moves one peer off a store that needs it.
func (l *leader) reliefProblem(o *operator) string {
	switch {
	case !o.is(schedule.KindLowSpace):
		return ""
	case len(o.removed) != 1 || len(o.added) != 1:
		return "it does not move exactly one peer"
	case !l.store(o.removed[0]).isLow(0 /* growth */):
		return fmt.Sprintf("s%d is not low on space", o.removed[0])
	}
	return ""
}

// onScheduled checks that PD does not rest while it can relieve a store. A running move may hold a
// slot that the relief needs, or precede more urgent work.
func (l *leader) onScheduled(e pd.Scheduled) {
	if !e.BalancesRegions || len(l.moves()) > 0 {
		return
	}
	l.adoptStores(e.Stores)
	for i := range l.view {
		if store := l.view[i].ID(); l.needsRelief(store) {
			l.verify(Space, l.omittedRelief(store, e.Rules),
				"PD moves no replica off %s, which is low on space", phrase.Store(store))
		}
	}
}

// needsRelief reports whether a store is up, and remains low on space even after it has deleted the
// peers that it has lost. Like PD, it excludes a store with many GiB free that reports no data.
func (l *leader) needsRelief(store uint64) bool {
	s := l.store(store)
	lacksData := s.stats.GetUsedSize() == 0 && s.stats.GetAvailable() > newStoreBytes
	return l.isUp(store) && s.isLow(-int64(l.info(store).Releasing)) && !lacksData && s.peers <= searchedPeersMax
}

// omittedRelief describes a move off a store that nothing prevents, or returns "".
func (l *leader) omittedRelief(store uint64, rules schedule.Rules) string {
	for _, r := range l.byStart.Values() {
		isIdle := r.leaderStore() != 0 && l.operatorOn(r.GetId()) == nil
		isIntact := len(r.GetPeers()) == l.cfg.Replicas && l.allHealthy(r)
		if r.peerOn(store) == nil || r.size == 0 || !isIdle || !isIntact {
			continue
		}
		accepts := func(target uint64) bool {
			after := replaced(r, []uint64{store}, []*metapb.Peer{{StoreId: target}})
			isSlow := l.info(target).SlowScore >= core.SlowScoreThreshold
			return !isSlow && l.compareIsolation(rules, after, r.GetPeers()) >= 0
		}
		targets := l.targets(r)
		if i := slices.IndexFunc(targets, accepts); i >= 0 {
			return fmt.Sprintf("the peer of region %d can move to s%d", r.GetId(), targets[i])
		}
	}
	return ""
}
