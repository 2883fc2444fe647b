package invariants

import (
	"ordeal/internal/event"
	"ordeal/world"
	"ordeal/world/phrase"
)

// mergeModel records the merge of a source region. The into field is the target, or 0 if the region
// has not been merged. commit is the index of the entry that froze the region. The other fields
// identify the store and time of the first report.
type mergeModel struct {
	into, commit uint64
	by           world.NodeID
	at           world.Time
}

// mergedEvent returns the event that describes the region's merge.
func (m *mergeModel) mergedEvent(region uint64) step {
	return eventAt(m.at, "%s merged %s, frozen at index %d, into %s", phrase.Store(m.by), phrase.Region(region), m.commit, phrase.Region(m.into))
}

// trackMerges records each region's merge for the invariants that need it.
func trackMerges(v *Observer) {
	v.MergeCommitted.On(func(e event.MergeCommitted) {
		if m := &v.region(e.Source.GetId()).merge; m.into == 0 {
			*m = mergeModel{e.Region.GetId(), e.Commit, e.Store, v.clock()}
		}
	})
}
