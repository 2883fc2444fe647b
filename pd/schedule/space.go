package schedule

import (
	"fmt"
	"slices"

	"ordeal/internal/xslices"
	"ordeal/pd/core"
)

// A store that has less than core.LowSpacePercent of its capacity free sheds peers until it has
// that much again. A move must leave its target more than that, and the less urgent the move, the
// more. Between the two thresholds, a store neither sheds nor receives peers, so stores of unequal
// capacity come to rest although their weights differ.
//
// TiKV's PD instead blends size and free space into one score. Free space fluctuates with
// compactions, and a score would turn that noise into moves. The price of using it only as a
// constraint is that a small store fills up before the large ones do.
//
// Relief is a part of balance-region instead of a scheduler of its own, because existing clusters
// have stored their list of schedulers, and older builds would reject a new name.

const (
	// placementFreePercent is the percentage of its capacity that the target keeps free in a move
	// that relieves another store or isolates a peer.
	placementFreePercent = 25
	// balanceFreePercent is the same for a move that only balances or merges.
	balanceFreePercent = 30
)

// hasSpaceFor reports whether s keeps enough free space if it receives a peer of r, in addition to
// the peers that are on their way.
func (in Input) hasSpaceFor(r *core.RegionInfo, s *core.StoreInfo) bool {
	percent := int64(balanceFreePercent)
	switch {
	case in.priority > PrioritySpace:
		percent = core.LowSpacePercent
	case in.priority > PriorityBalance:
		percent = placementFreePercent
	}
	return in.keepsFree(percent, r, s)
}

// keepsFree is like hasSpaceFor, for the given percentage of the store's capacity.
func (in Input) keepsFree(percent int64, r *core.RegionInfo, s *core.StoreInfo) bool {
	growth := s.Arriving + in.Running.influenceOn(s.ID()).incoming + r.ApproximateSize
	return !s.IsLowSpace() && s.KeepsFree(percent, int64(growth))
}

// filterRelieved excludes stores that are not low on space, or will not be once the peers that are
// leaving them have been deleted.
func filterRelieved(in Input, s *core.StoreInfo) string {
	if !s.IsLowSpace() {
		return "has space"
	}
	freed := s.Releasing + s.DiskShare(in.Running.influenceOn(s.ID()).outgoing)
	if s.KeepsFree(core.LowSpacePercent, -int64(freed)) {
		return "will have space"
	}
	return ""
}

// RelieveLowSpace returns an operator that moves a peer from a store that is low on space to the
// lightest store that has space for it, or nil. The store with the least free space comes first.
// The region's isolation must not suffer, and its size must be known.
func RelieveLowSpace(in Input) *Operator {
	in.priority = PrioritySpace
	available := func(s *core.StoreInfo) int64 { return int64(s.Stats.GetAvailable()) }
	sources := in.rankStores(available, filterRelieved, filterNotUp, filterMoveLimit)
	if len(sources) == 0 {
		return nil
	}
	targets := slices.DeleteFunc(in.rankStores(in.storeWeight, balanceFilters...), func(s *core.StoreInfo) bool {
		return !s.KeepsFree(placementFreePercent, 0 /* growth */)
	})
	if len(targets) == 0 {
		return nil
	}
	for _, from := range sources {
		// Large regions free the space with fewer moves.
		halfOfMean := from.Counts.Size / uint64(2*max(from.Counts.Regions, 1))
		for _, sizeMin := range []uint64{max(halfOfMean, 1), 1} {
			if o := in.planRelief(from, targets, sizeMin); o != nil {
				return o
			}
		}
	}
	return nil
}

// planRelief plans to move a region of at least sizeMin bytes from the source store to the first of
// the targets that can receive one. It returns nil if there is no such move.
func (in Input) planRelief(from *core.StoreInfo, targets []*core.StoreInfo, sizeMin uint64) *Operator {
	candidates := in.movableRegions(from, func(r *core.RegionInfo) bool {
		accepts := func(to *core.StoreInfo) bool { return in.canMovePeer(r, from.ID(), to.ID()) }
		return r.ApproximateSize >= sizeMin && in.hasLiveLeader(r) && slices.ContainsFunc(targets, accepts)
	})
	reason := fmt.Sprintf("s%d %s", from.ID(), filterLowSpace(in, from))
	for _, to := range targets {
		fits := func(r *core.RegionInfo) bool { return in.canMovePeer(r, from.ID(), to.ID()) }
		for _, r := range xslices.Filter(candidates, fits) {
			if o := in.planMove(r, KindLowSpace, reason, from.ID(), to.ID()); o != nil {
				return o
			}
		}
	}
	return nil
}
