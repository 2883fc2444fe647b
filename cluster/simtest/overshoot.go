package simtest

import (
	"fmt"

	"ordeal/internal/proto/region"
	"ordeal/pd/core"
	"ordeal/pd/schedule"
)

// plannedLoad is the weight and the number of leaders that running operators will add to a store.
type plannedLoad struct {
	// weight is in the unit of core.Weight, and negative if the store loses data.
	weight int64
	// leaders is negative if the store loses leaders.
	leaders int64
}

// overshootReason returns the reason why a balancing operator would have to be undone, or "". Once
// all running operators finish, including this one, the source store must not have a lower load
// than the target store. A scheduler that ignores running operators repeats the same moves until
// their effect becomes visible.
//
// For example, let store 1 have six leaders and store 2 have two. Two transfers balance them. A
// third that starts while those are still running would leave three and five.
func overshootReason(o *schedule.Operator, s *core.Snapshot, all []*schedule.Operator) string {
	// A move of a peer may also transfer leadership, which does not define the move's stores.
	var from, to uint64
	for _, step := range o.Steps {
		switch step := step.(type) {
		case schedule.AddPeer:
			to = step.Store
		case schedule.RemovePeer:
			from = step.Store
		case schedule.TransferLeader:
			if o.Kind == schedule.KindBalanceLeader {
				from = step.From
				to = step.To
			}
		}
	}
	source := s.Store(from)
	target := s.Store(to)
	if source == nil || target == nil {
		return ""
	}

	pending := map[uint64]plannedLoad{}
	for _, running := range all {
		if r := s.Region(running.Region); r != nil {
			addPlanned(pending, running, r)
		}
	}

	unit := "MiB"
	sourceLoad := source.Counts.Weight + pending[from].weight
	targetLoad := target.Counts.Weight + pending[to].weight
	if o.Kind == schedule.KindBalanceLeader {
		unit = "leaders"
		sourceLoad = int64(source.Counts.Leaders) + pending[from].leaders
		targetLoad = int64(target.Counts.Leaders) + pending[to].leaders
	}
	if sourceLoad >= targetLoad {
		return ""
	}
	return fmt.Sprintf("after all running operators finish, store %d would have %d %s and store %d would have %d",
		from, sourceLoad, unit, to, targetLoad)
}

// addPlanned adds to the map the effects of an operator that region r does not reflect yet.
func addPlanned(pending map[uint64]plannedLoad, o *schedule.Operator, r *core.RegionInfo) {
	add := func(store uint64, change plannedLoad) {
		load := pending[store]
		load.weight += change.weight
		load.leaders += change.leaders
		pending[store] = load
	}
	weight := core.Weight(r.ApproximateSize)
	for _, step := range o.Steps {
		peer, store, delta := peerChange(step)
		exists := region.FindPeerByID(r.Region, peer) != nil
		switch {
		case delta > 0 && !exists:
			add(store, plannedLoad{weight: weight})
		case delta < 0 && exists:
			add(store, plannedLoad{weight: -weight})
		}
		if t, ok := step.(schedule.TransferLeader); ok && r.LeaderStore() == t.From {
			add(t.From, plannedLoad{leaders: -1})
			add(t.To, plannedLoad{leaders: 1})
		}
	}
}
