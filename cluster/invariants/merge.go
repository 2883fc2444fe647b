package invariants

import (
	"ordeal/internal/event"
	"ordeal/internal/phrase"
	"ordeal/world"
)

// mergeModel records the merge of a source region.
type mergeModel struct {
	// target is the ID of the absorbing region, or 0 if the region has not been merged.
	target uint64
	// commit is the index of the entry that froze the region.
	commit uint64
	// reporter is the first store that reported the merge.
	reporter world.NodeID
	// at is the time of that report.
	at world.Time
}

// mergedEvent returns the event that describes the region's merge.
func (m *mergeModel) mergedEvent(region uint64) step {
	return eventAt(m.at, "%s merged %s, frozen at index %d, into %s",
		phrase.Store(m.reporter), phrase.Region(region), m.commit, phrase.Region(m.target))
}

// trackMerges records each region's merge for the invariants that need it.
func trackMerges(ob *Observer) {
	ob.MergeCommitted.On(func(e event.MergeCommitted) {
		if m := &ob.region(e.Source.GetId()).merge; m.target == 0 {
			*m = mergeModel{target: e.Region.GetId(), commit: e.Commit, reporter: e.Store, at: ob.clock()}
		}
	})
}
