package nemesis

// fits reports whether e may overlap the faults generated so far.
// It may draw a random number, so the caller must not ask twice about the same entry.
func (g *generator) fits(e Entry) bool {
	// Healing one failpoint disarms all of them.
	if !g.keepsMajority(e) || armsFailpoint(e.Fault) && g.countOverlaps(e, armsFailpoint) > 0 {
		return false
	}
	if g.countOverlaps(e, func(f Fault) bool { return healingFamily(f) == healingFamily(e.Fault) }) == 0 {
		return true
	}
	// Healing a fault ends all faults of its family, so keep overlaps within a family rare.
	// Otherwise few faults would last their full duration.
	return traitsOf(e.Fault)&takesAll == 0 && g.rng.IntN(overlapOdds) == 0
}

// countOverlaps returns the number of faults generated so far that overlap e and satisfy match.
func (g *generator) countOverlaps(e Entry, match func(Fault) bool) (n int) {
	for _, o := range g.timedEntries {
		if o.At <= e.end() && e.At <= o.end() && match(o.Fault) {
			n++
		}
	}
	return n
}

// keepsMajority reports whether a majority of stores stays up if e is added to the schedule. Faults
// that cut the power of all stores are ignored. Healing restarts every store, so a store may be up
// earlier than scheduled, but never later.
func (g *generator) keepsMajority(e Entry) bool {
	return !stopsStore(e.Fault) || g.countOverlaps(e, stopsStore) < g.downMax()
}

// downMax returns the number of stores that may be down at the same time.
func (g *generator) downMax() int { return (g.stores - 1) / 2 }
