package nemesis

import (
	"cmp"
	"time"

	"ordeal/internal/xrand"
)

// A pattern arranges faults so that they produce a situation which independent faults rarely do.
// Patterns name no particular fault: they ask the enabled variants for any fault with certain
// traits, so every new variant and every new system takes part in them.
type pattern struct {
	// name appears in Episode.Pattern.
	name string
	// needsConditions is set if the pattern consists of conditional faults.
	needsConditions bool
	// weight is the pattern's relative frequency.
	weight float64
	// needsBackground is set if the pattern is pointless without independent faults.
	needsBackground bool
	// excludesBackground is set if independent faults would take the runner's time from the
	// pattern's.
	excludesBackground bool
	// generate returns the faults between from and g.episodeEnd. It returns none if the variants or the
	// target do not allow the pattern, and the episode then has independent faults.
	generate func(g *generator, all []Variant, from time.Duration) Schedule
}

// patterns returns all patterns. Seeds depend on their order.
func patterns() []pattern {
	return []pattern{
		{name: "chain", weight: 2, generate: (*generator).chain},
		{name: "repetition", weight: 2, generate: (*generator).repetition},
		{name: "outage", weight: 1, needsBackground: true, generate: (*generator).outage},
		{name: "race", needsConditions: true, weight: 2, generate: (*generator).races},
		{name: "window", weight: 2, excludesBackground: true, generate: (*generator).windows},
	}
}

const (
	// independentPattern is the name for an episode that has only independent faults.
	independentPattern = "independent"
	// independentWeight is the weight of such episodes, and shardedIndependentWeight replaces it for
	// a sharded system.
	independentWeight        = 2
	shardedIndependentWeight = 7
)

// randomPattern chooses a pattern and generates its faults. It returns no faults for an episode of
// independent faults.
func (g *generator) randomPattern(all []Variant, from time.Duration) (pattern, Schedule) {
	var possible []pattern
	var weights []float64
	for _, p := range patterns() {
		if !p.needsConditions || includes(all, conditionsName) {
			possible = append(possible, p)
			weights = append(weights, p.weight)
		}
	}
	if g.isSharded() {
		weights = append(weights, shardedIndependentWeight)
	} else {
		weights = append(weights, independentWeight)
	}
	i := g.weightedIndex(weights)
	if i == len(possible) {
		return pattern{}, nil
	}
	return possible[i], possible[i].generate(g, all, from)
}

// independent generates faults of the given variants as a Poisson process. The rate of each variant
// and the mean gap are random.
func (g *generator) independent(variants []Variant, from time.Duration) (s Schedule) {
	g.singleVariant = len(variants) == 1
	rates := g.rates(variants)
	gap := g.meanGap(from)
	for at := from + g.gap(gap); at < g.episodeEnd; at += g.gap(gap) {
		variant := variants[g.weightedIndex(rates)]
		if e, ok := g.entry(variant, at, g.randomLength); ok {
			s = append(s, g.withCause(e)...)
		}
	}
	// An episode that is too short for its rate still gets one fault.
	for i := 0; len(s) == 0 && i < len(variants); i++ {
		if e, ok := g.entry(variants[i], from, g.randomLength); ok {
			s = g.withCause(e)
		}
	}
	return s
}

const (
	// gapMax bounds the mean time between independent faults, at the pace of a simulated system.
	gapMax = 1500 * time.Millisecond
	// shardedSpeedup divides the gaps of a sharded system.
	shardedSpeedup = 3
	// lightGap is the factor by which gaps are longer in a light schedule.
	lightGap = 4
)

// meanGap returns a random mean time between the independent faults of an episode. The system often
// gets time to elect a leader after a fault, because a system that never serves reveals nothing.
func (g *generator) meanGap(from time.Duration) time.Duration {
	_, high := g.scaleRange(0, gapMax)
	gap := g.logUniform(g.election()/2, max(g.election(), high))
	if g.isSharded() {
		gap /= shardedSpeedup
	}
	if g.opts.Light {
		gap *= lightGap
	}
	// Long episodes get larger gaps, so that their entries last until the end.
	return max(gap, 2*(g.episodeEnd-from)/time.Duration(g.episodeEntriesMax))
}

const (
	// In one of recoveryCrashOdds episodes of independent faults, stores crash while they recover.
	recoveryCrashOdds = 2
	// recoveryCrashesMax bounds the crashes after one fault.
	recoveryCrashesMax = 8
)

// recoveryCrashes crashes a store several times just after some of the given faults have ended. A
// store that catches up is busier than at any other time, and runs code that rarely runs otherwise.
func (g *generator) recoveryCrashes(faults Schedule) (s Schedule) {
	for _, e := range faults {
		overlapsPrevious := len(s) > 0 && e.end() < s[len(s)-1].end()
		if e.For == 0 || overlapsPrevious {
			continue
		}
		if f := g.faultOn([]Variant{kills}, g.affectedStore(e.Fault), stopsStore); f != nil {
			times := xrand.Between(g.rng, 1, recoveryCrashesMax)
			s = append(s, g.repeat(f, e.end()+time.Millisecond, times)...)
		}
	}
	return s
}

// affectedStore returns the index of the store that f names, or of a random store if it names none.
func (g *generator) affectedStore(f Fault) int {
	for i := range g.stores {
		if targets(f, g.storeAt(i)) {
			return i
		}
	}
	return g.rng.IntN(g.stores)
}

// chain attacks the intersection of quorums. A minority of the stores is absent and falls behind.
// Then it returns, and another minority leaves. The one store that belongs to both quorums must
// carry all committed state across, and it crashes at about that moment. The roles then rotate.
// With three stores, two steps look like this:
//
//	s1  absent--------|              crash
//	s2              |absent----------|
//	s3            crash            |absent--------
func (g *generator) chain(all []Variant, at time.Duration) (s Schedule) {
	absent := g.downMax()
	ring := g.rng.Perm(g.stores) // the order in which the stores are absent
	election := g.election()
	for i := 0; absent > 0 && at+election/2 < g.episodeEnd && len(s) < g.episodeEntriesMax; i += absent {
		lasts := min(g.logUniform(election/2, 2*election), g.episodeEnd-at)
		for k := range absent {
			if f := g.faultOn(all, ring[(i+k)%g.stores], isAbsence); f != nil {
				s = append(s, Entry{At: at, For: lasts, Fault: f})
			}
		}
		// The next minority leaves shortly before this one returns.
		at += lasts - g.logUniform(time.Millisecond, lasts/4)
		crash := g.faultOn(all, ring[(i+2*absent)%g.stores], stopsStore)
		if crash != nil && !xrand.OneIn(g.rng, chainCrashOdds) {
			start := at - g.logUniform(time.Millisecond, lasts/2)
			s = append(s, Entry{At: start, For: min(g.randomShortLength(crash), g.episodeEnd-start), Fault: crash})
		}
	}
	g.timedEntries = append(g.timedEntries, s...)
	return s
}

// One in chainCrashOdds steps of a chain has no crash.
const chainCrashOdds = 4

// isAbsence reports whether a fault keeps a store from taking part for as long as it lasts.
func isAbsence(f Fault) bool {
	_, intermittent := f.(shapeFault)
	return !intermittent && traitsOf(f)&(takesLinks|alwaysEffective) != 0 && !armsFailpoint(f)
}

// stopsStore reports whether a fault stops one store without waiting for a failpoint.
func stopsStore(f Fault) bool { return traitsOf(f)&takesStore != 0 }

// One in anyRepetitionOdds repetitions has an arbitrary fault instead of one that stops a store.
const anyRepetitionOdds = 3

// repetition injects one fault again and again, because a bug with a narrow window needs dozens of
// attempts. Most repetitions stop one store, since recovery runs only once per crash. The
// other stores then keep serving, so there is always something new to recover.
func (g *generator) repetition(all []Variant, from time.Duration) Schedule {
	f := g.faultOn(all, g.rng.IntN(g.stores), stopsStore)
	if f == nil || xrand.OneIn(g.rng, anyRepetitionOdds) {
		f = g.matchingFault(all, isRepeatable)
	}
	if f == nil {
		return nil
	}
	return g.repeat(f, from, g.episodeEntriesMax)
}

// repeat returns up to n short injections of f after the given time, at regular intervals.
func (g *generator) repeat(f Fault, at time.Duration, n int) (s Schedule) {
	lasts := g.randomShortLength(f)
	gap := g.logUniform(g.election()/12, g.election()/5)
	if lasts == 0 { // the fault may take a while to inject
		gap *= 4
	}
	for at += gap; at+lasts < g.episodeEnd && len(s) < n; at += lasts + gap {
		s = append(s, Entry{At: at, For: lasts, Fault: f})
	}
	g.timedEntries = append(g.timedEntries, s...)
	return s
}

// outage keeps one node absent for the rest of the episode, while independent faults continue. The
// others must make progress without the node and compact their logs, and the node must then catch up
// with everything that it has missed.
func (g *generator) outage(all []Variant, from time.Duration) Schedule {
	whole := func(_, _, _ time.Duration) time.Duration { return g.episodeEnd - from }
	if from >= g.episodeEnd {
		return nil
	}
	if e, ok := g.entryOf(g.randomAbsence(all), from, whole); ok {
		return Schedule{e}
	}
	return nil
}

// randomAbsence returns a fault that makes one store or one member of PD absent. It returns nil if
// the variants have none, or if the system cannot spare a node.
func (g *generator) randomAbsence(all []Variant) (f Fault) {
	if g.downMax() > 0 {
		f = g.randomStoreAbsence(all)
	}
	if g.opts.PDs > 2 && (f == nil || xrand.OneIn(g.rng, pdOutageOdds)) {
		return cmp.Or(g.matchingFault(all, isPDAbsence), f)
	}
	return f
}

// randomStoreAbsence returns a fault that makes a random store absent or holds a part of its work,
// or nil. It ignores the variants' weights, because a system detects each kind of absence with a
// mechanism of its own.
func (g *generator) randomStoreAbsence(all []Variant) Fault {
	store := g.rng.IntN(g.stores)
	isWanted := func(f Fault) bool { return isAbsence(f) || holdsWindow(f) }
	for _, i := range g.rng.Perm(len(all)) {
		if f := g.faultOn(all[i:i+1], store, isWanted); f != nil {
			return f
		}
	}
	return nil
}

// In one of pdOutageOdds outages, the absent node is a member of PD, if PD can spare one.
const pdOutageOdds = 4

// isPDAbsence reports whether a fault keeps one member of PD from taking part while it lasts.
func isPDAbsence(f Fault) bool {
	isOneMember := func(sel Selector) bool { return sel.selectsPD() && sel != everyPDMember }
	switch f := f.(type) {
	case killFault:
		return isOneMember(f.Nodes)
	case Partition:
		return isOneMember(f.First) && f.PD == SideOut
	case wipePD:
		return true
	}
	return false
}
