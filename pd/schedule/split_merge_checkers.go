package schedule

import (
	"fmt"

	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/xslices"
	"ordeal/pd/core"
)

// MergedSizeMax returns the bound on the size of a merged region, given a split threshold in the
// same unit. A merged region must double before it is split again, so regions cannot flap.
func MergedSizeMax(splitThreshold uint64) uint64 { return splitThreshold / 2 }

// CheckSplit returns an operator that splits r if it has reached a split threshold and can be
// split, and nil otherwise.
func CheckSplit(in Input, r *core.RegionInfo) *Operator {
	reason := ""
	switch {
	case in.Running.Has(r.ID()) || !in.hasLiveLeader(r) || isIndivisible(r):
		return nil
	case reachesThreshold(r.ApproximateSize, in.Rules.SplitBytes):
		reason = fmt.Sprintf("%d of %d B", r.ApproximateSize, in.Rules.SplitBytes)
	case reachesThreshold(r.ApproximateKeys, in.Rules.SplitKeys):
		reason = fmt.Sprintf("%d of %d keys", r.ApproximateKeys, in.Rules.SplitKeys)
	default:
		return nil
	}
	return newOperator(in, r, KindSplit, reason, SplitRegion{
		Version:  r.Region.GetRegionEpoch().GetVersion(),
		BytesMin: in.Rules.SplitBytes,
		KeysMin:  in.Rules.SplitKeys,
	})
}

// isIndivisible reports whether r has no key at which its leader could split it, because it has a
// single key or is empty. An empty region reports one byte. A key count of 0 proves nothing, since
// the leader may not have counted the keys.
func isIndivisible(r *core.RegionInfo) bool { return r.ApproximateKeys == 1 || r.ApproximateSize == 1 }

// reachesThreshold reports whether n has reached bound. A bound of 0 is never reached.
func reachesThreshold(n, bound uint64) bool { return bound > 0 && n >= bound }

// CheckMerge returns an operator that merges a small region into its smaller neighbor, or nil. Both
// regions must have their peers on the same stores. If they do not, the operator only moves the
// peers of r, and a later operator performs the merge.
func CheckMerge(in Input, r *core.RegionInfo) *Operator {
	enabled := in.Rules.MergeBytes != 0 || in.Rules.MergeKeys != 0
	if !enabled || !in.isSmall(r) || !in.canMergeNow(r) {
		return nil
	}
	if in.Running.history().mergeRolledBack(r, in.Snapshot.Now().Add(-in.Timeout)) {
		return nil // the cause of the rollback may persist, and a frozen region serves no requests
	}

	target := in.mergeTarget(r)
	if target == nil {
		return nil
	}

	var op *Operator
	reason := fmt.Sprintf("%d B and %d keys", r.ApproximateSize, r.ApproximateKeys)
	if sameStores(r.Region, target.Region) {
		step := MergeInto{Version: r.Region.GetRegionEpoch().GetVersion(), Target: target.Region}
		op = newOperator(in, r, KindMerge, reason, step)
	} else {
		op = in.planColocation(r, target, reason)
	}
	if op != nil {
		op.OtherRegions = []uint64{target.ID()} // the target must stay on its stores meanwhile
	}
	return op
}

// mergeTarget returns the smaller of the neighbors into which r can be merged now, or nil.
func (in Input) mergeTarget(r *core.RegionInfo) (best *core.RegionInfo) {
	for _, t := range []*core.RegionInfo{in.leftNeighbor(r), in.rightNeighbor(r)} {
		if t == nil || !in.canMergeNow(t) || !in.fitsAfterMerge(r, t) {
			continue
		}
		if best == nil || t.ApproximateSize < best.ApproximateSize {
			best = t
		}
	}
	return best
}

// planColocation plans to move the peers of r to the stores of target. It returns nil if one of
// those stores cannot receive a peer now.
func (in Input) planColocation(r, target *core.RegionInfo, reason string) *Operator {
	from := storesWithout(r.Region, target.Region)
	to := storesWithout(target.Region, r.Region)
	for _, store := range to {
		if in.targetRejectReason(r, in.Snapshot.Store(store)) != "" {
			return nil
		}
	}
	reason += fmt.Sprintf(", to colocate with r%d", target.ID())
	return in.buildOperator(r, KindMerge, reason, from, to, 0 /* leader */)
}

// canMergeNow reports whether r is mergeable, has no operator, and has a leader to execute one.
func (in Input) canMergeNow(r *core.RegionInfo) bool {
	return !in.Running.Has(r.ID()) && in.hasLiveLeader(r) && in.isMergeable(r)
}

// isSmall reports whether r is small enough to merge. A region of unknown size is not.
func (in Input) isSmall(r *core.RegionInfo) bool {
	fewBytes := in.Rules.MergeBytes == 0 || r.ApproximateSize <= in.Rules.MergeBytes
	fewKeys := in.Rules.MergeKeys == 0 || r.ApproximateKeys <= in.Rules.MergeKeys
	return r.ApproximateSize > 0 && fewBytes && fewKeys
}

// isMergeable reports whether r can be the source or the target of a merge. A region that was split
// recently or is busy cannot, because it may have been split on purpose, to receive data or to
// spread load.
func (in Input) isMergeable(r *core.RegionInfo) bool {
	if in.Snapshot.Now().Sub(r.LastSplit) < in.Rules.SplitMergeInterval {
		return false
	}
	// An unmeasured region may be busy, for example if it was just split by load.
	mayBeBusy := r.Unmeasured || r.Load.ReadKeys+r.Load.WriteKeys > in.Rules.MergeLoadMax
	if in.Rules.MergeLoadMax > 0 && mayBeBusy {
		return false
	}
	return !in.isHot(r.Load.Total()) && in.isFullyReplicated(r)
}

// fitsAfterMerge reports whether the merged region would stay below MergedSizeMax, in bytes and in
// keys. It returns false if the size of b is unknown.
func (in Input) fitsAfterMerge(a, b *core.RegionInfo) bool {
	fits := func(n, splitThreshold uint64) bool {
		return splitThreshold == 0 || n < MergedSizeMax(splitThreshold)
	}
	return b.ApproximateSize > 0 &&
		fits(a.ApproximateSize+b.ApproximateSize, in.Rules.SplitBytes) &&
		fits(a.ApproximateKeys+b.ApproximateKeys, in.Rules.SplitKeys)
}

// leftNeighbor returns r's left neighbor, or nil if it is unknown.
func (in Input) leftNeighbor(r *core.RegionInfo) *core.RegionInfo {
	start := r.Region.GetStartKey()
	if len(start) == 0 {
		return nil
	}
	return in.Snapshot.RegionByKey(region.PrevKey(start))
}

// rightNeighbor returns r's right neighbor, or nil if it is unknown.
func (in Input) rightNeighbor(r *core.RegionInfo) *core.RegionInfo {
	end := r.Region.GetEndKey()
	if len(end) == 0 {
		return nil
	}
	return in.Snapshot.RegionByKey(end)
}

// storesWithout returns the stores that have a peer of a but none of b.
func storesWithout(a, b *metapb.Region) []uint64 {
	lacksB := func(p *metapb.Peer) bool { return region.FindPeer(b, p.GetStoreId()) == nil }
	return xslices.Select(a.GetPeers(), lacksB, (*metapb.Peer).GetStoreId)
}
