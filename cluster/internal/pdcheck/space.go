package pdcheck

import (
	"fmt"

	"ordeal/internal/xslices"
	"ordeal/pd/schedule"
)

// searchedPeersMax is the number of a store's peers up to which one decision of PD considers them
// all.
const searchedPeersMax = 1024

// freePercent returns the share of its capacity that a move must leave free on its target. The less
// urgent the move, the higher that share.
func freePercent(share schedule.Priority) int64 {
	switch share {
	case schedule.PriorityBalance:
		return 30
	case schedule.PriorityPlacement, schedule.PrioritySpace:
		return 25
	}
	return freePercentMin
}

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

// keepsFree reports whether a percentage of the store's capacity stays free if its data grows by
// the given number of bytes. While many GiB are free, the files of other programs do not count.
func (s *storeState) keepsFree(percent, growth int64) bool {
	capacity, used := int64(s.stats.GetCapacity()), int64(s.stats.GetUsedSize())
	usable := min(used+int64(s.stats.GetAvailable()), capacity)
	free := usable - used - growth
	if free > newStoreBytes*percent/freePercentMin {
		return free >= usable/100*percent
	}
	return capacity == 0 || free >= capacity/100*percent
}

// pendingBytes returns the size of the regions that running operators have yet to move to a store
// if direction is 1, or away from it if direction is -1.
func (l *leader) pendingBytes(store uint64, direction int64) uint64 {
	return xslices.Sum(l.running, func(o *operator) uint64 {
		if r := l.regions[o.Region]; r != nil && o.pendingChange(r, store, weight) == direction {
			return r.size
		}
		return 0
	})
}

// hasSpace reports whether a store has space for a peer of r, besides the peers on their way to it.
func (l *leader) hasSpace(store uint64, r *regionState, share schedule.Priority) bool {
	growth := l.info(store).Arriving + l.pendingBytes(store, 1) + r.size
	return !l.store(store).isLow(0 /* growth */) && l.store(store).keepsFree(freePercent(share), int64(growth))
}

// mustShed reports whether a store remains low on space even after it has deleted the peers that it
// has lost or is about to lose. Each of those frees a part of the disk in proportion to its size.
func (l *leader) mustShed(store uint64) bool {
	s, info := l.store(store), l.info(store)
	leaving := l.pendingBytes(store, -1)
	kept := s.stats.GetUsedSize() - min(s.stats.GetUsedSize(), info.Releasing)
	freed := info.Releasing + uint64(float64(kept)*float64(leaving)/float64(max(info.Counts.Size, 1)))
	return s.isLow(0 /* growth */) && !s.keepsFree(freePercentMin, -int64(freed))
}

// reliefProblem checks that an operator that frees space moves one peer off a store that needs it.
func (l *leader) reliefProblem(o *operator) string {
	switch {
	case !o.is(schedule.KindLowSpace):
		return ""
	case len(o.removed) != 1 || len(o.added) != 1:
		return "it does not move exactly one peer"
	case !l.mustShed(o.removed[0]):
		return fmt.Sprintf("s%d is not low on space, or will not be once the running moves finish", o.removed[0])
	case o.origin.size == 0:
		return "the size of the region is unknown"
	}
	return ""
}

// omittedRelief describes a move off a store that needs space and that nothing prevents, or returns
// "". A running move may hold a slot that the relief needs, or precede more urgent work.
func (l *leader) omittedRelief(store uint64) string {
	needsRelief := l.isUp(store) && l.mustShed(store) && l.store(store).peers <= searchedPeersMax
	if !needsRelief || !l.runs(schedule.KindBalanceRegion, 0 /* store */) || len(l.moves()) > 0 {
		return ""
	}
	for _, r := range l.byStart.Values() {
		isIdle := r.leaderStore() != 0 && l.operatorOn(r.GetId()) == nil
		isIntact := len(r.GetPeers()) == l.cfg.Replicas && l.allHealthy(r)
		if r.peerOn(store) == nil || r.size == 0 || !isIdle || !isIntact {
			continue
		}
		if to := l.voluntaryTarget(r, store, l.targets(r, schedule.PrioritySpace)); to != 0 {
			return fmt.Sprintf("the peer of region %d can move to s%d", r.GetId(), to)
		}
	}
	return ""
}
