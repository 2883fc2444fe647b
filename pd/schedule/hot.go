package schedule

import (
	"cmp"
	"fmt"
	"slices"

	"ordeal/pd/core"
)

// Load is balanced in two measures. A leader serves all requests of its region, so a transfer moves
// the whole load. Every peer applies the writes, so only moving a peer relieves a store of those.
//
// Balancing by size and by leader count must not undo this work, and so moves a hot region only if
// that leaves the load at least as even as before. Every move of a hot region thus goes toward a
// more even load, and the schedulers cannot take turns forever.

// reliefDivisor makes a hot region move only if its new store ends up with at least 1/reliefDivisor
// less load than its old store had. Measured load fluctuates, so a smaller gain may not be real.
const reliefDivisor = 5

// BalanceHot returns an operator that moves a hot region's load off a busy store, or nil. It
// prefers a leader transfer, which copies no data.
func BalanceHot(in Input) *Operator {
	if in.Rules.HotBytes == 0 {
		return nil
	}
	if op := in.balanceLeaderLoad(); op != nil {
		return op
	}
	return in.balanceWriteLoad()
}

// isHot reports whether a region's load, in the unit of core.Load.Total, makes it hot.
func (in Input) isHot(load uint64) bool { return reachesThreshold(load, in.Rules.HotBytes) }

// relieves reports whether moving a load between stores with the given loads is worthwhile. It does
// not divide, because rounding would let a tiny load move back and forth without any gain.
func relieves(from, to int64, moved uint64) bool {
	return (to+int64(moved))*reliefDivisor <= from*(reliefDivisor-1)
}

// leaderLoad returns the load of a store's leaders once the running operators finish.
func (in Input) leaderLoad(s *core.StoreInfo) int64 {
	return int64(s.Counts.LeaderLoad) + in.Running.influenceOn(s.ID()).leaderLoad
}

// writeLoad returns the write load of a store's peers once the running operators finish.
func (in Input) writeLoad(s *core.StoreInfo) int64 {
	return int64(s.Counts.WriteLoad) + in.Running.influenceOn(s.ID()).writeLoad
}

// transferConcentratesLoad reports whether r is hot, and transferring its leader between two stores
// would make their loads less even.
func (in Input) transferConcentratesLoad(r *core.RegionInfo, from, to *core.StoreInfo) bool {
	load := r.Load.Total()
	return in.isHot(load) && in.leaderLoad(to)+int64(load) > in.leaderLoad(from)
}

// moveConcentratesLoad is like transferConcentratesLoad for moving a peer, including the transfer
// that the move may need. It returns false if the source is low on space, which matters more.
func (in Input) moveConcentratesLoad(r *core.RegionInfo, from, to *core.StoreInfo) bool {
	if from.IsLowSpace() {
		return false
	}
	if load := r.Load.Writes(); in.isHot(load) && in.writeLoad(to)+int64(load) > in.writeLoad(from) {
		return true
	}
	if r.LeaderStore() != from.ID() {
		return false
	}
	next := in.nextLeader(r, []uint64{from.ID()}, []uint64{to.ID()}, 0)
	return in.transferConcentratesLoad(r, from, in.Snapshot.Store(next))
}

// hotRegions returns hot regions with a peer in one of the given roles on the store, sorted by
// descending load.
func (in Input) hotRegions(store uint64, load func(core.Load) uint64, roles ...core.Role) []*core.RegionInfo {
	isHot := func(r *core.RegionInfo) bool { return in.isHot(load(r.Load)) && in.isFullyReplicated(r) }
	var out []*core.RegionInfo
	for _, role := range roles {
		out = append(out, in.candidates(store, role, isHot)...)
	}
	slices.SortStableFunc(out, func(a, b *core.RegionInfo) int { return cmp.Compare(load(b.Load), load(a.Load)) })
	return out
}

// busiestStores returns up to sourcesMax stores that pass the filters, are short of a resource, and may
// hold a hot region, sorted by descending load.
func (in Input) busiestStores(load func(*core.StoreInfo) int64, filters ...filter) []*core.StoreInfo {
	stores := in.rankStores(load, filters...)
	isCold := func(s *core.StoreInfo) bool { return load(s) < int64(in.Rules.HotBytes) || !in.Busy.IsShort(s) }
	stores = slices.DeleteFunc(stores, isCold)
	slices.Reverse(stores)
	return stores[:min(len(stores), sourcesMax)]
}

// balanceLeaderLoad transfers the hottest leader that it can from a busy store to the least loaded
// eligible store. It returns nil if no transfer relieves a store.
func (in Input) balanceLeaderLoad() *Operator {
	targets := in.rankStores(in.leaderLoad, slices.Concat(leaderFilters, []filter{filterLeaderless})...)
	for _, from := range in.busiestStores(in.leaderLoad, filterNotUp, filterTransferLimit, filterGranted) {
		for _, r := range in.hotRegions(from.ID(), core.Load.Total, core.RoleLeader) {
			for _, to := range targets {
				if !relieves(in.leaderLoad(from), in.leaderLoad(to), r.Load.Total()) {
					break
				}
				if !in.Busy.CanRelieve(from, to) {
					continue
				}
				reason := fmt.Sprintf("load %d B/s, s%d serves %d B/s more than s%d",
					r.Load.Total(), from.ID(), in.leaderLoad(from)-in.leaderLoad(to), to.ID())
				if op := in.planTransfer(r, KindHotRegion, from.ID(), to.ID(), reason); op != nil {
					return op
				}
			}
		}
	}
	return nil
}

// balanceWriteLoad is like balanceLeaderLoad for the write load, and moves a peer. A move is
// expensive, so it involves only stores whose load is settled: neither store takes part in another
// move, and the load of all regions on the target is known.
func (in Input) balanceWriteLoad() *Operator {
	filters := slices.Concat(balanceFilters, []filter{filterMoving, filterUnmeasured})
	targets := in.rankStores(in.writeLoad, filters...)
	for _, from := range in.busiestStores(in.writeLoad, filterNotUp, filterMoving) {
		for _, r := range in.hotRegions(from.ID(), core.Load.Writes, core.RoleFollower, core.RoleLeader) {
			for _, to := range targets {
				if !relieves(in.writeLoad(from), in.writeLoad(to), r.Load.Writes()) {
					break
				}
				if !in.Busy.CanRelieve(from, to) || !in.canMovePeer(r, from.ID(), to.ID()) || in.hasJustLeft(r, to) {
					continue
				}
				reason := fmt.Sprintf("write load %d B/s, s%d applies %d B/s more than s%d",
					r.Load.Writes(), from.ID(), in.writeLoad(from)-in.writeLoad(to), to.ID())
				if op := in.planMove(r, KindHotRegion, reason, from.ID(), to.ID()); op != nil {
					return op
				}
			}
		}
	}
	return nil
}
