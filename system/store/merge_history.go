package store

import (
	"cmp"
	"slices"

	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/region"
)

// Key ranges alone do not show whether one region was merged into another, because the result may
// have been split since. Every region therefore records the regions that were merged into it or
// into its ancestors. This history is replicated state: all peers have the same history at the same
// index, snapshots carry it, and split children inherit it.
//
// MaxMerged is no setting. It decides the effect of a CommitMerge, so it must be the same on all stores
// and in all builds. A low value would also leave a peer that has missed its merge without any proof of
// it, and a peer is never destroyed without proof.

// findMerged returns the merge record of region id in m, or nil.
func findMerged(m *ordealpb.Merged, id uint64) *ordealpb.MergedRegion {
	i, found := slices.BinarySearchFunc(m.GetRegions(), id, func(e *ordealpb.MergedRegion, id uint64) int {
		return cmp.Compare(e.GetId(), id)
	})
	if !found {
		return nil
	}
	return m.GetRegions()[i]
}

// appendMergeHistory returns the union of the target's and the source's histories, plus the record
// of their merge. Beyond MaxMerged records, it evicts those with the lowest versions, which are the
// least likely to be queried.
func appendMergeHistory(target, source *ordealpb.Merged, last *ordealpb.MergedRegion) *ordealpb.Merged {
	all := slices.Concat(target.GetRegions(), source.GetRegions())
	all = append(all, last)
	byID := func(a, b *ordealpb.MergedRegion) int { return cmp.Compare(a.GetId(), b.GetId()) }
	slices.SortFunc(all, byID)
	// Both regions may have inherited the same records from a common ancestor.
	all = slices.CompactFunc(all, func(a, b *ordealpb.MergedRegion) bool { return a.GetId() == b.GetId() })

	m := &ordealpb.Merged{Forgotten: max(target.GetForgotten(), source.GetForgotten())}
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

// mergedVersion returns the target's version after a merge, which is higher than both inputs.
func mergedVersion(source, target uint64) uint64 { return max(source, target) + 1 }

// provenOutcome returns what region r and its merge history m prove about the merge of the region
// source into target. version is the source's version after the PrepareMerge, and target is the
// target's descriptor at that time.
//
// A CommitMerge applies only at exactly the epoch in that descriptor. If a region contains a key at
// a later version, it descends from the region that contained the key earlier, and has inherited
// that region's history. See merge.go for the full argument.
func provenOutcome(
	r *metapb.Region, m *ordealpb.Merged, source, version uint64, target *metapb.Region,
) ordealpb.MergeAnswer_Outcome {
	if findMerged(m, source) != nil {
		return ordealpb.MergeAnswer_MERGED
	}
	if changedByOtherMerge(m, target) {
		return ordealpb.MergeAnswer_NOT_MERGED
	}
	// The record of this merge may have been evicted, so its absence proves nothing.
	if target == nil || m.GetForgotten() >= mergedVersion(version, target.GetRegionEpoch().GetVersion()) {
		return ordealpb.MergeAnswer_UNKNOWN
	}

	current, prepared := r.GetRegionEpoch(), target.GetRegionEpoch()
	isTarget := r.GetId() == target.GetId()
	descends := isTarget || region.Contains(r, target.GetStartKey())
	membershipChanged := isTarget && current.GetConfVer() > prepared.GetConfVer()
	rangeChanged := descends && current.GetVersion() > prepared.GetVersion()
	if membershipChanged || rangeChanged {
		return ordealpb.MergeAnswer_NOT_MERGED
	}
	return ordealpb.MergeAnswer_UNKNOWN
}

// changedByOtherMerge reports whether the history m proves that target's next version resulted from
// a different merge: target absorbed another region, or was itself frozen. In that case it does not
// matter whether records have been evicted from m. Many records may have been evicted, because
// frequently merged regions have high versions, and their records displace the others.
func changedByOtherMerge(m *ordealpb.Merged, target *metapb.Region) bool {
	version := target.GetRegionEpoch().GetVersion()
	return slices.ContainsFunc(m.GetRegions(), func(e *ordealpb.MergedRegion) bool {
		absorbed := e.GetInto() == target.GetId() && e.GetTargetVersion() == version
		// A source's version is recorded after its PrepareMerge has incremented it.
		frozen := e.GetId() == target.GetId() && e.GetSourceVersion() == version+1
		return absorbed || frozen
	})
}
