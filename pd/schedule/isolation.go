package schedule

import (
	"fmt"
	"slices"

	"ordeal/internal/kv/proto/region"
	"ordeal/internal/xslices"
	"ordeal/pd/core"
)

// isolationBase is the weight of a label relative to the next narrower one. It is large enough that
// a difference in one label outweighs differences in all narrower labels, summed over all peers of
// a region.
const isolationBase = 100

// LocationLevels is the number of location labels up to which scores cannot overflow.
const LocationLevels = 8

// isolationScore returns a score for the distance between a store and the stores of r's other
// peers. It ignores the peer on ignoredStore, which may be 0. A missing label counts as equal to
// any value.
func (in Input) isolationScore(r *core.RegionInfo, store, ignoredStore uint64) int {
	labels := in.Rules.LocationLabels
	if len(labels) == 0 {
		return 0
	}
	s := in.Snapshot.Store(store)
	sum := 0
	for _, p := range r.Region.GetPeers() {
		other := in.Snapshot.Store(p.GetStoreId())
		if p.GetStoreId() == ignoredStore || other == nil || s == nil || other.ID() == store {
			continue
		}
		// Only the widest label in which the two stores differ counts.
		labelWeight := 1
		for range labels {
			labelWeight *= isolationBase
		}
		for _, label := range labels {
			labelWeight /= isolationBase
			a, b := s.Label(label), other.Label(label)
			if a != "" && b != "" && a != b {
				sum += labelWeight
				break
			}
		}
	}
	return sum
}

// isolationGain returns the amount by which moving a peer of r between two stores would raise its
// isolation score. The gain is negative if the peer would be closer to the others.
func (in Input) isolationGain(r *core.RegionInfo, from, to uint64) int {
	return in.isolationScore(r, to, from) - in.isolationScore(r, from, from)
}

// LabelsInUse returns those of the location labels that some store has.
func LabelsInUse(labels []string, s *core.Snapshot) []string {
	return xslices.Filter(labels, func(label string) bool {
		hasLabel := func(store core.StoreInfo) bool { return store.Label(label) != "" }
		return slices.ContainsFunc(s.Stores(), hasLabel)
	})
}

// bestTargetFor returns the best store for a new peer of r that replaces the peer on the given
// store, if any. It picks the candidate most isolated from the other peers, breaking ties with
// isBetterForPeer and then by lowest ID. It returns 0 if there is no candidate, or if a more
// isolated store is worth waiting for.
func (in Input) bestTargetFor(r *core.RegionInfo, replaced uint64) uint64 {
	var best *core.StoreInfo
	bestScore := 0
	stores := in.Snapshot.Stores()
	for i := range stores {
		s := &stores[i]
		if in.targetRejectReason(r, s) != "" {
			continue
		}
		score := in.isolationScore(r, s.ID(), replaced)
		winsTie := best != nil && score == bestScore && in.isBetterForPeer(r, s, best)
		if best == nil || score > bestScore || winsTie {
			best = s
			bestScore = score
		}
	}
	if best == nil {
		return 0
	}
	for i := range stores {
		s := &stores[i]
		if in.isWorthAwaiting(r, s, replaced) && in.isolationScore(r, s.ID(), replaced) > bestScore {
			return 0
		}
	}
	if replaced != 0 && in.isDead(replaced) && in.isPrematureRepair(r, replaced, best) {
		return 0
	}
	return best.ID()
}

// isPrematureRepair reports whether replacing the peer of r on a dead store would take the target past
// the mean weight after the whole repair, while a lighter store that suits as well is only at its limit.
// Balancing would then copy a replica once more.
func (in Input) isPrematureRepair(r *core.RegionInfo, dead uint64, to *core.StoreInfo) bool {
	// The mean is sum/n, over the stores that could hold the peer.
	var sum, n int64
	var lighterBusy bool
	score := in.isolationScore(r, to.ID(), dead)
	stores := in.Snapshot.Stores()
	for i := range stores {
		s := &stores[i]
		hasPeer := region.FindPeer(r.Region, s.ID()) != nil
		switch {
		case in.isDead(s.ID()):
			sum += in.storeWeight(s)
		case s.State == core.StoreUp && in.keepsFree(balanceFreePercent, r, s):
			sum += in.storeWeight(s)
			n++
			suitsAsWell := !hasPeer && in.isolationScore(r, s.ID(), dead) >= score
			isLighter := in.storeWeight(s) < in.storeWeight(to)
			lighterBusy = lighterBusy || (suitsAsWell && isLighter && !in.hasSlot(s.ID(), groupMoves))
		}
	}
	return lighterBusy && (in.storeWeight(to)+weight(r))*n > sum
}

// isBetterForPeer reports whether a should receive a peer of r rather than b. A store that
// balancing would not fill further is the last resort, because a little growth would make it shed
// the peer again. Otherwise the lighter store wins.
func (in Input) isBetterForPeer(r *core.RegionInfo, a, b *core.StoreInfo) bool {
	if isAmple := in.keepsFree(balanceFreePercent, r, a); isAmple != in.keepsFree(balanceFreePercent, r, b) {
		return isAmple
	}
	return in.storeWeight(a) < in.storeWeight(b)
}

// isWorthAwaiting reports whether s will probably soon be able to receive a peer of r that replaces
// the peer on the given store, if any. Settling for a less isolated store would put two peers in
// one zone, and copy the region twice. A busy store is always worth the wait. A disconnected store,
// which may be restarting, is worth it only while the replaced peer is alive.
func (in Input) isWorthAwaiting(r *core.RegionInfo, s *core.StoreInfo, replaced uint64) bool {
	if region.FindPeer(r.Region, s.ID()) != nil || !in.hasSpaceFor(r, s) {
		return false
	}
	source := in.Snapshot.Store(replaced)
	return s.State == core.StoreUp || (s.State == core.StoreDisconnected && source != nil && source.Alive)
}

// isFullyIsolated reports whether all peers of r differ in the widest location label, of which
// there must be one. The peers' stores must be known.
func (in Input) isFullyIsolated(r *core.RegionInfo) bool {
	var seen []string
	for _, p := range r.Region.GetPeers() {
		value := in.Snapshot.Store(p.GetStoreId()).Label(in.Rules.LocationLabels[0])
		if value == "" || slices.Contains(seen, value) {
			return false
		}
		seen = append(seen, value)
	}
	return true
}

// CheckIsolation returns an operator that moves one peer of a healthy region to a store more
// isolated from the other peers, or nil.
func CheckIsolation(in Input, r *core.RegionInfo) *Operator {
	if len(in.Rules.LocationLabels) == 0 || in.Running.Has(r.ID()) || !in.hasLiveLeader(r) {
		return nil
	}
	if !in.isFullyReplicated(r) || in.isFullyIsolated(r) {
		return nil
	}

	// Find the move that improves the isolation most.
	in.priority = PriorityPlacement
	var from, to uint64
	gain := 0
	for _, p := range r.Region.GetPeers() {
		source := p.GetStoreId()
		best := in.bestTargetFor(r, source)
		if best == 0 {
			continue
		}
		improvement := in.isolationGain(r, source, best)
		// On a tie, prefer a peer that is not the leader.
		winsTie := improvement == gain && improvement > 0 && from == r.LeaderStore()
		if improvement > gain || winsTie {
			from = source
			to = best
			gain = improvement
		}
	}
	if gain == 0 {
		return nil
	}
	// Another peer would gain more on the same store only if it waits for an even better one.
	// Moving this peer meanwhile would copy the region twice.
	for _, p := range r.Region.GetPeers() {
		if in.isolationGain(r, p.GetStoreId(), to) > gain {
			return nil
		}
	}
	reason := fmt.Sprintf("s%d is more isolated than s%d", to, from)
	return in.planMove(r, KindIsolation, reason, from, to)
}
