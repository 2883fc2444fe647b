package schedule

import (
	"slices"

	"ordeal/pd/core"
)

// ScatterAny returns an operator that scatters a random region, or nil. It is meant for tests,
// since a cluster never settles while it runs.
func ScatterAny(in Input) *Operator {
	n := in.Snapshot.RegionCount()
	if n == 0 {
		return nil
	}
	i := in.Rand.IntN(n)
	return Scatter(in, in.Snapshot.At(i))
}

// CanScatter reports whether r is healthy and has no operator.
func CanScatter(in Input, r *core.RegionInfo) bool {
	return !in.Running.Has(r.ID()) && in.hasLiveLeader(r) && in.isFullyReplicated(r)
}

// Scatter returns an operator that moves the peers of r to random stores without reducing their
// isolation, and transfers leadership to a random peer that stays. It returns nil if r cannot move
// or nothing would change. It is meant for freshly split regions, which all share the same stores.
func Scatter(in Input, r *core.RegionInfo) *Operator {
	if !CanScatter(in, r) {
		return nil
	}
	var from, to, stay []uint64
	// The anchor peer stays, so that it can be the leader during the change.
	anchor := in.Rand.IntN(len(r.Region.GetPeers()))
	for n, p := range r.Region.GetPeers() {
		choices := in.scatterTargets(r, p.GetStoreId(), to)
		next := choices[in.Rand.IntN(len(choices))]
		// With location labels, move one peer at a time, since isolation is checked against the
		// current stores of the other peers.
		mustWait := len(in.Rules.LocationLabels) > 0 && len(to) > 0
		if n == anchor || next == p.GetStoreId() || mustWait {
			stay = append(stay, p.GetStoreId())
			continue
		}
		from = append(from, p.GetStoreId())
		to = append(to, next)
	}

	mayLead := slices.DeleteFunc(slices.Clone(stay), func(id uint64) bool {
		return rejectReason(in, in.Snapshot.Store(id), filterNotUp, filterEvicting) != ""
	})
	if len(mayLead) == 0 {
		return nil
	}
	leader := mayLead[in.Rand.IntN(len(mayLead))]
	if len(to) == 0 && leader == r.LeaderStore() {
		return nil
	}
	return in.buildOperator(r, KindScatter, "scatter", from, to, leader)
}

// scatterTargets returns the stores on which r's peer on the source store may end up: that store
// itself, and each eligible store that is not yet taken by another of r's peers.
func (in Input) scatterTargets(r *core.RegionInfo, from uint64, taken []uint64) []uint64 {
	targets := []uint64{from}
	stores := in.Snapshot.Stores()
	for i := range stores {
		s := &stores[i]
		if slices.Contains(taken, s.ID()) || !in.canMovePeer(r, from, s.ID()) {
			continue
		}
		if rejectReason(in, s, balanceFilters...) == "" {
			targets = append(targets, s.ID())
		}
	}
	return targets
}
