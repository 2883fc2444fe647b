package nemesis

import (
	"cmp"
	"slices"
	"time"
)

// fits reports whether e may overlap the faults generated so far.
func (g *generator) fits(e Entry) bool {
	needsHealth := func(f Fault) bool { return traitsOf(f)&takesAll != 0 }
	return g.keepsMajority(e) && (!needsHealth(e.Fault) || g.countOverlaps(e, needsHealth) == 0)
}

// countOverlaps returns the number of faults generated so far that overlap e and satisfy match.
func (g *generator) countOverlaps(e Entry, match func(Fault) bool) (n int) {
	end := e.end()
	for _, o := range g.timedEntries {
		if o.At <= end && e.At <= o.end() && match(o.Fault) {
			n++
		}
	}
	return n
}

// keepsMajority reports whether a majority of stores stays up if e is added to the schedule. Faults
// that cut the power of all stores are ignored.
func (g *generator) keepsMajority(e Entry) bool {
	mayStopStore := func(f Fault) bool { return stopsStore(f) || armsFailpoint(f) }
	return !mayStopStore(e.Fault) || g.countOverlaps(e, mayStopStore) < g.stoppedMax()
}

// stoppedMax is like downMax, but lets faults stop a single store. It has no majority to keep, and would
// otherwise never get the faults that may end a process.
func (g *generator) stoppedMax() int {
	if g.stores == 1 {
		return 1
	}
	return g.downMax()
}

// downMax returns the number of stores that may be down at the same time.
func (g *generator) downMax() int { return (g.stores - 1) / 2 }

// dropLate returns the entries of s for which the runner will have time, ordered by their start.
//
// The runner injects one fault at a time, and many faults block it while the system executes their
// commands. Unless some entries were dropped, the delays would add up: the patterns of later episodes
// would lose their timing, and the last faults would be due after the end of the run. dropLate
// estimates the delays from Variant.busy, and drops the entries that would be over one election
// time late. It also drops those that should have ended by then, because the faults of a repetition
// would otherwise pile up. On a Concurrent target, all of this applies to each lane separately.
func (g *generator) dropLate(s Schedule) (kept Schedule) {
	slices.SortStableFunc(s, func(a, b Entry) int { return cmp.Compare(a.At, b.At) })
	// idleAt is when the runner will have dealt with all entries kept so far, by lane.
	idleAt := map[string]time.Duration{}
	concurrent := g.opts.supports(needConcurrency)
	for _, e := range s {
		lane := noLane
		if concurrent {
			lane = laneOf(e.Fault)
		}
		lag := idleAt[lane] - e.At
		alreadyOver := e.For > 0 && lag > e.For
		if lag > g.election() || alreadyOver {
			continue
		}
		kept = append(kept, e)
		idleAt[lane] = max(idleAt[lane], e.At) + g.pace.scale(formOf(e.Fault).variant.busy)
	}
	return kept
}
