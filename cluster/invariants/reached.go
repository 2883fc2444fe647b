package invariants

import (
	"slices"
	"sort"
	"time"

	"ordeal/world"
)

const (
	// reachedStep is how exactly it is remembered when a region's log was applied how far.
	reachedStep = world.Time(time.Millisecond)
	// reachedMax is how many such times are remembered for a region. What an answer to an earlier call should have
	// seen is not known any more.
	reachedMax = 1 << 16
)

// reachedAt says that a store had applied a region's log up to index at a time, the first to do so.
type reachedAt struct {
	at    world.Time
	index uint64
	store world.NodeID
}

// reach takes note that a store has applied the region's log up to index.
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

// reachedBefore is up to where a region's log had certainly been applied by some store before a time, and so was
// committed; the zero value if that is not known.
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
