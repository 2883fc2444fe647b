package store

import (
	"cmp"
	"slices"

	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/region"
)

// The ranges of regions do not tell whether one was merged into another, which may have been split since. So every
// region remembers the regions that were merged into it, or into a region that it was merged from or split from. This
// history is part of the region's replicated state: all peers have the same one at the same index, snapshots carry it,
// and children inherit it.

// findMerged returns what m knows of the end of a region, or nil.
func findMerged(m *ordealpb.Merged, id uint64) *ordealpb.MergedRegion {
	i, found := slices.BinarySearchFunc(m.GetRegions(), id, func(e *ordealpb.MergedRegion, id uint64) int {
		return cmp.Compare(e.GetId(), id)
	})
	if !found {
		return nil
	}
	return m.GetRegions()[i]
}

// appendMergeHistory returns the history of a region that has just absorbed one with the history theirs. If there is too much,
// the merges of the lowest versions are forgotten first, as they are the least likely to be asked for.
func appendMergeHistory(ours, theirs *ordealpb.Merged, last *ordealpb.MergedRegion) *ordealpb.Merged {
	all := append(slices.Clone(ours.GetRegions()), theirs.GetRegions()...)
	all = append(all, last)
	byID := func(a, b *ordealpb.MergedRegion) int { return cmp.Compare(a.GetId(), b.GetId()) }
	slices.SortFunc(all, byID)
	all = slices.CompactFunc(all, func(a, b *ordealpb.MergedRegion) bool { return a.GetId() == b.GetId() })
	m := &ordealpb.Merged{Forgotten: max(ours.GetForgotten(), theirs.GetForgotten())}
	if drop := len(all) - MaxMerged; drop > 0 {
		slices.SortFunc(all, func(a, b *ordealpb.MergedRegion) int {
			return cmp.Or(cmp.Compare(a.GetVersion(), b.GetVersion()), byID(a, b))
		})
		m.Forgotten = max(m.GetForgotten(), all[drop-1].GetVersion())
		all = all[drop:]
		slices.SortFunc(all, byID)
	}
	m.Regions = all
	return m
}

// mergedVersion is the version of a target that has absorbed a source: higher than both.
func mergedVersion(source, target uint64) uint64 { return max(source, target) + 1 }

// provenOutcome says what region r with the history m proves of a merge: that of source, with its version since the
// PrepareMerge, into target, as it was then. docs/decisions/0013-merge.md has the argument: a CommitMerge is applied
// only at exactly target's epoch; and a region that has a key at a later version descends from the one that had it at
// an earlier version, and has inherited its history.
func provenOutcome(
	r *metapb.Region, m *ordealpb.Merged, source, version uint64, target *metapb.Region,
) ordealpb.MergeAnswer_Outcome {
	if findMerged(m, source) != nil {
		return ordealpb.MergeAnswer_MERGED
	}
	if leftOtherwise(m, target) {
		return ordealpb.MergeAnswer_NOT_MERGED
	}
	if target == nil || m.GetForgotten() >= mergedVersion(version, target.GetRegionEpoch().GetVersion()) {
		return ordealpb.MergeAnswer_UNKNOWN
	}
	now, then := r.GetRegionEpoch(), target.GetRegionEpoch()
	same := r.GetId() == target.GetId() && now.GetConfVer() > then.GetConfVer()
	descends := r.GetId() == target.GetId() || region.Contains(r, target.GetStartKey())
	if same || now.GetVersion() > then.GetVersion() && descends {
		return ordealpb.MergeAnswer_NOT_MERGED
	}
	return ordealpb.MergeAnswer_UNKNOWN
}

// leftOtherwise says whether m proves that the next version of target came from another merge: target absorbed a region
// other than the source, or was frozen itself. Then it does not matter what m has forgotten. That may be much, since
// regions that are merged often have high versions, and displace the others.
func leftOtherwise(m *ordealpb.Merged, target *metapb.Region) bool {
	then := target.GetRegionEpoch().GetVersion()
	return slices.ContainsFunc(m.GetRegions(), func(e *ordealpb.MergedRegion) bool {
		absorbed := e.GetInto() == target.GetId() && e.GetTargetVersion() == then
		return absorbed || e.GetId() == target.GetId() && e.GetSourceVersion() == then+1
	})
}
