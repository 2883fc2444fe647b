package invariants

import (
	"slices"
	"sort"
	"time"

	"ordeal/world"
)

const (
	// progressResolution is the time resolution at which a region's apply progress is recorded.
	progressResolution = world.Time(time.Millisecond)
	// progressRecordsMax is the number of progress records kept per region. Operations invoked
	// before the oldest record cannot be checked.
	progressRecordsMax = 1 << 16
)

// applyRecord records which store first applied a region's log up to an index, and when it did so.
type applyRecord struct {
	// at is the time at which the entry was applied.
	at world.Time
	// index is the highest index that any store had applied by then.
	index uint64
	// store is the store that applied it.
	store world.NodeID
}

// recordApplied records that a store has applied the region's log up to index.
func (ob *Observer) recordApplied(r *regionModel, store world.NodeID, index uint64) {
	last := len(r.applyProgress) - 1
	if ob.now == nil {
		return
	}
	if last >= 0 && index <= r.applyProgress[last].index {
		return // another store was first
	}
	next := applyRecord{at: ob.now(), index: index, store: store}
	// Keep only the last record of each interval. That can only delay the time of an index, which
	// never makes a correct response look stale.
	if last >= 0 && next.at/progressResolution == r.applyProgress[last].at/progressResolution {
		r.applyProgress[last] = next
		return
	}
	if len(r.applyProgress) == progressRecordsMax {
		r.applyProgress = slices.Delete(r.applyProgress, 0, progressRecordsMax/2)
	}
	r.applyProgress = append(r.applyProgress, next)
}

// appliedBefore returns the highest index of a region that is known to have been applied, and thus
// committed, before the given time. It returns the zero value if there is no record.
func (ob *Observer) appliedBefore(region uint64, before world.Time) applyRecord {
	r := ob.region(region)
	i := sort.Search(len(r.applyProgress), func(i int) bool { return r.applyProgress[i].at >= before })
	if i == 0 {
		return applyRecord{}
	}
	return r.applyProgress[i-1]
}
