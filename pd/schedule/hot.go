package schedule

import (
	"cmp"
	"fmt"
	"slices"

	"ordeal/pd/core"
)

// BalanceHot returns an operator that moves load off the busiest store, or nil. Leaders serve
// reads, so it transfers the leader of a read-hot region. All peers apply writes, so it moves a
// peer of a write-hot region. As with other balancing, the stores must differ by at least twice the
// moved load plus the tolerance.
func BalanceHot(in Input) *Operator {
	if in.Rules.HotBytes == 0 {
		return nil
	}
	if op := in.balanceReads(); op != nil {
		return op
	}
	return in.balanceWrites()
}

// readLoad returns the bytes per second that a store's leaders read once the running operators
// finish.
func (in Input) readLoad(s *core.StoreInfo) int64 {
	return int64(s.Counts.ReadLoad) + in.Running.stores[s.ID()].read
}

// writeLoad returns the bytes per second that a store's peers write once the running operators
// finish.
func (in Input) writeLoad(s *core.StoreInfo) int64 {
	return int64(s.Counts.WriteLoad) + in.Running.stores[s.ID()].write
}

// hotRegions returns hot regions with a peer in one of the given roles on the store, sorted by
// descending load.
func (in Input) hotRegions(store uint64, roles []core.Role, load func(*core.RegionInfo) uint64) []*core.RegionInfo {
	isHot := func(r *core.RegionInfo) bool {
		return load(r) >= in.Rules.HotBytes && len(r.Region.GetPeers()) == in.Replicas && allHealthy(in.Snapshot, r)
	}
	var out []*core.RegionInfo
	for _, role := range roles {
		out = append(out, in.candidates(store, role, isHot)...)
	}
	slices.SortStableFunc(out, func(a, b *core.RegionInfo) int { return cmp.Compare(load(b), load(a)) })
	return out
}

// balanceReads transfers the hottest leader that it can from the store with the highest read load
// to the least loaded eligible store. It returns nil if no transfer improves the balance.
func (in Input) balanceReads() *Operator {
	read := func(r *core.RegionInfo) uint64 { return r.Load.ReadBytes }
	targets := in.rankStores(in.readLoad, filterNotUp, filterTransferLimit, filterSlow, filterEvicting)
	sources := in.rankStores(in.readLoad, filterNotUp, filterTransferLimit)
	if len(targets) == 0 {
		return nil
	}
	from := sources[len(sources)-1] // not empty, since every target is a source too
	slack := in.tolerance(in.readLoad)
	for _, r := range in.hotRegions(from.ID(), []core.Role{core.RoleLeader}, read) {
		for _, to := range targets {
			diff := in.readLoad(from) - in.readLoad(to)
			if !in.isImbalanced(diff, int64(read(r)), slack) {
				break
			}
			reason := fmt.Sprintf("read load %d B/s, s%d serves %d B/s more than s%d",
				read(r), from.ID(), diff, to.ID())
			if op := in.planTransfer(r, KindHotRegion, from.ID(), to.ID(), reason); op != nil {
				return op
			}
		}
	}
	return nil
}

// balanceWrites is like balanceReads for the write load. It moves a peer, since a leader transfer
// does not change which stores apply the writes.
func (in Input) balanceWrites() *Operator {
	written := func(r *core.RegionInfo) uint64 { return r.Load.WriteBytes }
	targets := in.rankStores(in.writeLoad, balanceFilters...)
	sources := in.rankStores(in.writeLoad, filterNotUp, filterMoveLimit)
	if len(targets) == 0 {
		return nil
	}
	from := sources[len(sources)-1] // not empty, since every target is a source too
	slack := in.tolerance(in.writeLoad)
	for _, r := range in.hotRegions(from.ID(), []core.Role{core.RoleFollower, core.RoleLeader}, written) {
		for _, to := range targets {
			diff := in.writeLoad(from) - in.writeLoad(to)
			if !in.isImbalanced(diff, int64(written(r)), slack) {
				break
			}
			if !in.canMovePeer(r, from.ID(), to.ID()) {
				continue
			}
			reason := fmt.Sprintf("write load %d B/s, s%d serves %d B/s more than s%d",
				written(r), from.ID(), diff, to.ID())
			if op := in.planMove(r, KindHotRegion, reason, from.ID(), to.ID()); op != nil {
				return op
			}
		}
	}
	return nil
}
