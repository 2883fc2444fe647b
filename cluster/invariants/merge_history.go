package invariants

import (
	"slices"

	"ordeal/internal/event"
	"ordeal/internal/phrase"
	"ordeal/internal/proto/ordealpb"
)

var checkMergeHistory = newCheck("merge missing from the merge history",
	"A region records which regions were merged into it, so that stores that were offline can learn of the merges.")

// mergesMax is the number of recent merges that are checked against the regions' merge histories.
const mergesMax = 64

// mergeRecord is a merge that regions must remember.
type mergeRecord struct {
	// source is the ID of the region that ended.
	source uint64
	// target is the ID of the region that absorbed the source.
	target uint64
	// version is the target's version after the merge.
	version uint64
	// keys is the target's range after the merge.
	keys keyRange
}

// The version increases whenever a key moves to another region. A region that holds one of a
// merge's keys at a later version therefore descends from that merge, and must have a record of it.
// Comparing replicas is not enough, because all of them may have lost the record in the same way. A
// store that was offline would then conclude that the merge never happened.

func init() { register(watchMergeHistory) }

// watchMergeHistory checks each history that a store publishes against the last mergesMax merges,
// except those that the history declares to have forgotten.
func watchMergeHistory(ob *Observer) {
	var merges []mergeRecord
	ob.MergeCommitted.On(func(e event.MergeCommitted) {
		merge := mergeRecord{
			source:  e.Source.GetId(),
			target:  e.Region.GetId(),
			version: e.Region.GetRegionEpoch().GetVersion(),
			keys:    keysOf(e.Region),
		}
		// Every store of the target reports the merge.
		if !slices.ContainsFunc(merges, func(m mergeRecord) bool { return m.source == merge.source }) {
			merges = appendBounded(merges, merge, mergesMax)
		}
	})
	ob.MergeHistory.On(func(e event.MergeHistory) {
		if len(merges) > 0 {
			ob.countCheck(checkMergeHistory)
		}
		version := e.Region.GetRegionEpoch().GetVersion()
		keys := keysOf(e.Region)
		for _, s := range merges {
			descends := version >= s.version && keys.overlaps(s.keys)
			forgotten := e.Merged.GetForgotten() >= s.version
			isSource := func(m *ordealpb.MergedRegion) bool { return m.GetId() == s.source }
			if descends && !forgotten && !slices.ContainsFunc(e.Merged.GetRegions(), isSource) {
				ob.fail(checkMergeHistory,
					untimedEvent("%s was merged into %s at version %d, with range %s",
						phrase.Region(s.source), phrase.Region(s.target), s.version, s.keys),
					ob.eventNow("%s has the descendant %s at version %d, which has no record of the merge",
						phrase.Store(e.Store), phrase.Region(e.Region.GetId()), version))
				return
			}
		}
	})
}
