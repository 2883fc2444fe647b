package schedule

import (
	"fmt"

	"ordeal/pd/core"
)

// EvictLeader returns an operator that transfers one leader off a store, or nil.
// Rules.EvictLeaderStores prevents other leaders from moving there.
func EvictLeader(in Input, store uint64) *Operator {
	for _, r := range in.candidates(store, core.RoleLeader, func(*core.RegionInfo) bool { return true }) {
		to := in.bestFollower(r)
		if to == 0 || in.leaderPenalty(in.Snapshot.Store(to)) != 0 {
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
	regions := in.candidates(store, core.RoleFollower, func(r *core.RegionInfo) bool { return in.hasLiveLeader(r) })
	for _, r := range regions {
		reason := fmt.Sprintf("s%d is granted leaders", store)
		if op := in.planTransfer(r, KindGrantLeader, r.LeaderStore(), store, reason); op != nil {
			return op
		}
	}
	return nil
}
