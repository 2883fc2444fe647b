package simtest

import (
	"fmt"

	"ordeal/internal/proto/region"
	"ordeal/pd/core"
	"ordeal/pd/schedule"
)

// planned is the weight and the number of leaders that running operators will add to a store.
type planned struct{ weight, leaders int64 }

// overshoots returns the reason why a balancing operator would have to be undone, or "". Once all
// running operators finish, including this one, the source store must not have less than the
// target. A scheduler that ignores running operators repeats the same moves until their effect
// becomes visible.
func overshoots(o *schedule.Operator, s *core.Snapshot, all []*schedule.Operator) string {
	var from, to uint64
	for _, step := range o.Steps {
		switch step := step.(type) {
		case schedule.AddPeer:
			to = step.Store
		case schedule.RemovePeer:
			from = step.Store
		case schedule.TransferLeader:
			if o.Kind == schedule.KindBalanceLeader {
				from, to = step.From, step.To
			}
		}
	}
	gives, takes := s.Store(from), s.Store(to)
	if gives == nil || takes == nil {
		return ""
	}
	will := map[uint64]planned{}
	for _, x := range all {
		if r := s.Region(x.Region); r != nil {
			addPlanned(will, x, r)
		}
	}
	what, kept, there := "MiB", gives.Counts.Weight+will[from].weight, takes.Counts.Weight+will[to].weight
	if o.Kind == schedule.KindBalanceLeader {
		what, kept, there = "leaders", int64(gives.Counts.Leaders)+will[from].leaders,
			int64(takes.Counts.Leaders)+will[to].leaders
	}
	if kept >= there {
		return ""
	}
	return fmt.Sprintf("when all running operators are done, store %d would have %d %s and store %d %d", from, kept,
		what, to, there)
}

// addPlanned adds to the map the effects of an operator that region r does not reflect yet.
func addPlanned(will map[uint64]planned, o *schedule.Operator, r *core.RegionInfo) {
	add := func(store uint64, weight, leaders int64) {
		w := will[store]
		will[store] = planned{w.weight + weight, w.leaders + leaders}
	}
	for _, step := range o.Steps {
		peer, store, delta := peerChange(step)
		if exists := region.FindPeerByID(r.Region, peer) != nil; delta > 0 && !exists || delta < 0 && exists {
			add(store, int64(delta)*core.Weight(r.ApproximateSize), 0)
		}
		if t, ok := step.(schedule.TransferLeader); ok && r.LeaderStore() == t.From {
			add(t.From, 0, -1)
			add(t.To, 0, 1)
		}
	}
}
