package schedule

import (
	"fmt"
	"slices"

	"ordeal/pd/core"
)

// BalanceLeader returns an operator that transfers a leader from a store with many leaders to one
// with fewer, or nil. It first tries to move a leader off the stores with the most, and then onto
// the store with the fewest.
func BalanceLeader(in Input) *Operator {
	count := func(s *core.StoreInfo) int64 { return int64(in.leaderCount(s)) }
	targets := in.rankStores(count, leaderFilters...)
	sources := in.rankStores(count, filterNotUp, filterTransferLimit)
	slices.Reverse(sources)
	if len(targets) == 0 {
		return nil
	}
	slack := in.tolerance(count)
	for _, from := range sources[:min(len(sources), sourcesMax)] {
		if !in.isImbalanced(count(from)-count(targets[0]), 1, slack) {
			break // the remaining sources have even fewer leaders
		}
		candidates := in.candidates(from.ID(), core.RoleLeader, func(r *core.RegionInfo) bool {
			return allHealthy(in.Snapshot, r)
		})
		for _, to := range targets {
			diff := count(from) - count(to)
			if !in.isImbalanced(diff, 1, slack) {
				break
			}
			reason := fmt.Sprintf("s%d has %d more leaders than s%d", from.ID(), diff, to.ID())
			for _, r := range candidates {
				if in.transferConcentratesLoad(r, from, to) {
					continue
				}
				if op := in.planTransfer(r, KindBalanceLeader, from.ID(), to.ID(), reason); op != nil {
					return op
				}
			}
		}
	}
	return in.transferToLightestStore(sources, targets, slack)
}

// transferToLightestStore returns an operator that transfers a leader to a follower on the store
// with the fewest leaders, or nil.
func (in Input) transferToLightestStore(sources, targets []*core.StoreInfo, slack int64) *Operator {
	to := targets[0]
	healthy := func(r *core.RegionInfo) bool { return allHealthy(in.Snapshot, r) }
	for _, r := range in.candidates(to.ID(), core.RoleFollower, healthy) {
		i := slices.IndexFunc(sources, func(s *core.StoreInfo) bool { return s.ID() == r.LeaderStore() })
		if i < 0 {
			continue
		}
		diff := int64(in.leaderCount(sources[i]) - in.leaderCount(to))
		if !in.isImbalanced(diff, 1, slack) || in.transferConcentratesLoad(r, sources[i], to) {
			continue
		}
		reason := fmt.Sprintf("s%d has %d more leaders than s%d", sources[i].ID(), diff, to.ID())
		if op := in.planTransfer(r, KindBalanceLeader, sources[i].ID(), to.ID(), reason); op != nil {
			return op
		}
	}
	return nil
}

// EvictLeader returns an operator that transfers one leader off a store, or nil.
// Rules.EvictLeaderStores prevents other leaders from moving there.
func EvictLeader(in Input, store uint64) *Operator {
	for _, r := range in.candidates(store, core.RoleLeader, func(*core.RegionInfo) bool { return true }) {
		to := in.bestFollower(r)
		if to == 0 || in.isEvicting(in.Snapshot.Store(to)) {
			continue
		}
		reason := fmt.Sprintf("s%d is evicting leaders", store)
		if op := in.planTransfer(r, KindEvictLeader, store, to, reason); op != nil {
			return op
		}
	}
	return nil
}

// GrantLeader returns an operator that transfers one region's leadership to its follower on the
// given store, or nil.
func GrantLeader(in Input, store uint64) *Operator {
	s := in.Snapshot.Store(store)
	if s == nil || rejectReason(in, s, filterNotUp, filterTransferLimit, filterEvicting) != "" {
		return nil
	}
	for _, r := range in.candidates(store, core.RoleFollower, in.hasLiveLeader) {
		reason := fmt.Sprintf("s%d is granted leaders", store)
		if op := in.planTransfer(r, KindGrantLeader, r.LeaderStore(), store, reason); op != nil {
			return op
		}
	}
	return nil
}
