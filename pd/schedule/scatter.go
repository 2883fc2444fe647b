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
	return Scatter(in, in.Snapshot.At(in.Rand.IntN(n)))
}

// Scatter returns an operator that moves the peers of r to random stores without reducing their
// isolation, and transfers leadership to a random peer that stays. It returns nil if r cannot move
// or nothing would change. It is meant for freshly split regions, which all share the same stores.
func Scatter(in Input, r *core.RegionInfo) *Operator {
	if in.Running.Has(r.ID()) || !in.hasLiveLeader(r) || !in.isFullyReplicated(r) {
		return nil
	}
	var from, to, stay []uint64
	// this peer stays, so that it can be the leader during the change
	anchor := in.Rand.IntN(len(r.Region.GetPeers()))
	for n, p := range r.Region.GetPeers() {
		open := []uint64{p.GetStoreId()}
		stores := in.Snapshot.Stores()
		for i := range stores {
			id := stores[i].ID()
			if !slices.Contains(to, id) && in.canMovePeer(r, p.GetStoreId(), id) &&
				rejectReason(in, &stores[i], balanceFilters...) == "" {
				open = append(open, id)
			}
		}
		// With location labels, move one peer at a time, since isolation is checked against the
		// current stores of the other peers.
		next := open[in.Rand.IntN(len(open))]
		if n == anchor || next == p.GetStoreId() || (len(in.Rules.LocationLabels) > 0 && len(to) > 0) {
			stay = append(stay, p.GetStoreId())
			continue
		}
		from, to = append(from, p.GetStoreId()), append(to, next)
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
