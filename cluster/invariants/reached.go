package invariants

import (
	"slices"
	"sort"
	"time"

	"ordeal/world"
)

const (
	// reachedStep is the time resolution at which a region's apply progress is recorded.
	reachedStep = world.Time(time.Millisecond)
	// reachedMax is the number of progress records kept per region. Operations invoked before the
	// oldest record cannot be checked.
	reachedMax = 1 << 16
)

// reachedAt records the first store to apply a region's log up to index, and when it did so.
type reachedAt struct {
	at    world.Time
	index uint64
	store world.NodeID
}

// reach records that a store has applied the region's log up to index.
func (v *Observer) reach(r *regionModel, store world.NodeID, index uint64) {
	last := len(r.reached) - 1
	if v.now == nil || last >= 0 && index <= r.reached[last].index {
		return
	}
	next := reachedAt{v.now(), index, store}
	if last >= 0 && next.at/reachedStep == r.reached[last].at/reachedStep {
		r.reached[last] = next
		return
	}
	if len(r.reached) == reachedMax {
		r.reached = slices.Delete(r.reached, 0, reachedMax/2)
	}
	r.reached = append(r.reached, next)
}

// reachedBefore returns the highest index of a region that is known to have been applied, and thus
// committed, before the given time. It returns the zero value if there is no record.
func (v *Observer) reachedBefore(region uint64, before world.Time) reachedAt {
	r := v.regions[region]
	if r == nil {
		return reachedAt{}
	}
	i := sort.Search(len(r.reached), func(i int) bool { return r.reached[i].at >= before })
	if i == 0 {
		return reachedAt{}
	}
	return r.reached[i-1]
}
