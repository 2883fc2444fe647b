package nemesis

import (
	"cmp"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"time"

	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
)

// A pattern arranges faults so that they produce a situation which independent faults rarely do.
// Patterns name no particular fault: they ask the enabled variants for any fault with certain
// traits, so every new variant and every new system takes part in them.
type pattern struct {
	// name appears in Episode.Pattern.
	name string
	// needsBackground is set if the pattern is pointless without independent faults.
	needsBackground bool
	// excludesBackground is set if independent faults would take the runner's time from the
	// pattern's.
	excludesBackground bool
	// generate returns the faults between from and g.episodeEnd. It returns none if the variants or the
	// target do not allow the pattern, and the episode then has independent faults.
	generate func(g *generator, all []Variant, from time.Duration) Schedule
}

// The names of the patterns to which other code refers.
const (
	independentPattern = "independent"
	repetitionPattern  = "repetition"
	windowPattern      = "window"
	successionPattern  = "succession"
)

func (g *generator) patterns(all []Variant) []pattern {
	patterns := []pattern{
		{name: independentPattern, generate: func(*generator, []Variant, time.Duration) Schedule { return nil }},
		{name: "chain", generate: (*generator).chain},
		{name: repetitionPattern, generate: (*generator).repetition},
		{name: "outage", needsBackground: true, generate: (*generator).outage},
		{name: windowPattern, excludesBackground: true, generate: (*generator).windows},
	}
	if includes(all, conditionsName) {
		patterns = append(patterns, pattern{name: "race", generate: (*generator).races})
	}
	if g.hasElections() {
		patterns = append(patterns,
			pattern{name: successionPattern, excludesBackground: true, generate: (*generator).successions})
	}
	return patterns
}

func (g *generator) patternWeight(p pattern, all []Variant) float64 {
	switch {
	case p.name == independentPattern && g.isSharded():
		return 4 // a pattern disturbs few of the regions, and uses few of the many variants
	case p.name == repetitionPattern:
		return 2 // a bug with a narrow window, such as etcd's issue 13766, needs very many crashes
	case p.name == successionPattern && g.isLongRun():
		return 10 // faults at fixed times cause hardly any elections or snapshots
	case p.name == windowPattern && includes(all, goroutinePauses.Name):
		return 2 // each window tries only one of the many places at which a goroutine can be held
	}
	return 1
}

// randomPattern chooses a pattern and generates its faults. It returns no faults for an episode of
// independent faults.
func (g *generator) randomPattern(all []Variant, from time.Duration) (pattern, Schedule) {
	patterns := g.patterns(all)
	weights := xslices.Map(patterns, func(p pattern) float64 { return g.patternWeight(p, all) })
	p := patterns[g.weightedIndex(weights)]
	return p, p.generate(g, all, from)
}

// independent generates faults of the given variants as a Poisson process. The rate of each variant
// and the mean gap are random.
func (g *generator) independent(variants []Variant, from time.Duration) (s Schedule) {
	g.singleVariant = len(variants) == 1
	rates := g.rates(variants)
	gap := g.meanGap(from)
	for at := from + g.gap(gap); at < g.episodeEnd; at += g.gap(gap) {
		variant := variants[g.weightedIndex(rates)]
		if e, ok := g.entryOf(g.fault(variant), at, g.randomLength); ok {
			s = append(s, g.withCause(e)...)
		}
	}
	// An episode that is too short for its rate still gets one fault.
	for i := 0; len(s) == 0 && i < len(variants); i++ {
		if e, ok := g.entryOf(g.fault(variants[i]), from, g.randomLength); ok {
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

// affectedStore returns a selector for the store that recovers after f, or for a random store if f
// aims at no single one.
func (g *generator) affectedStore(f Fault) Selector {
	for i := range g.stores {
		if targets(f, g.storeAt(i)) {
			return g.storeAt(i)
		}
	}
	random := g.store()
	if roleSelector.MatchString(Text(f)) {
		return healedStore // another store may have that role by then
	}
	return random
}

// roleSelector matches the selectors of a single store that is unknown until the fault is injected.
var roleSelector = regexp.MustCompile(`\b(leader|follower|any)\(|\b(matched|held)-|-leader$`)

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
			if f := g.faultOn(all, g.storeAt(ring[(i+k)%g.stores]), isAbsence); f != nil {
				s = append(s, Entry{At: at, For: lasts, Fault: f})
			}
		}
		// The next minority leaves shortly before this one returns.
		at += lasts - g.logUniform(time.Millisecond, lasts/4)
		crash := g.faultOn(all, g.storeAt(ring[(i+2*absent)%g.stores]), stopsStore)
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
	f := g.faultOn(all, g.store(), stopsStore)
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
	if armsFailpoint(f) {
		s = slices.Concat(xslices.Map(s, g.withCause)...)
	}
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
	store := g.store()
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
	case Kill:
		return isOneMember(f.Nodes)
	case Partition:
		return isOneMember(f.First) && f.PD == SideOut
	case wipePD:
		return true
	}
	return false
}

// A window is the time between two steps of a node's work, such as a write and its sync. It usually
// lasts a millisecond, so that no election or conf change fits into it. This pattern holds one
// window open for several election times, while other faults aim at the same node and region. For
// example:
//
//	+0.000s for 2.050s disk follower(3) stalls
//	+0.150s transfer-leader region(3) to(1)
//	+0.400s for 0.300s partition isolate(leader(3))
//	+0.900s split region(3)
//	+2.000s for 0.050s kill held-store

const (
	// windowElectionsMin and windowElectionsMax bound the length of a window, in election times.
	windowElectionsMin = 3
	windowElectionsMax = 12
	// windowRestElections is the time between two windows, in which the system recovers.
	windowRestElections = 1
	// The mean time between the other faults is at most one election time, and at least that time
	// divided by windowGapDivisor.
	windowGapDivisor = 4
	// One in heldPDOdds held disks belongs to a member of PD.
	heldPDOdds = 4
	// One in heldDiskOdds windows holds a disk although the target can also hold other work.
	heldDiskOdds = 2
	// One in heldDeviceOdds windows holds no goroutine although the target can.
	heldDeviceOdds = 3
	// One in heldNodeOdds of the other faults aims at the held store, and the rest at its region.
	heldNodeOdds = 3
)

type window struct {
	// hold is the fault that holds the window open.
	hold Fault
	// node selects the held node.
	node Selector
	// region is the index of the region at which the other faults aim.
	region uint64
	// from and to are the start and the end of the window.
	from, to time.Duration
}

// windows generates one window after another, each on a random node and region.
func (g *generator) windows(all []Variant, at time.Duration) (s Schedule) {
	if g.hasElections() {
		return g.rounds(all, at, (*round).heldRound)
	}
	shortest := windowElectionsMin * g.election()
	for at+shortest+faultDurationMin < g.episodeEnd && len(s) < g.episodeEntriesMax {
		longest := min(windowElectionsMax*g.election(), g.faultsEnd()-at-faultDurationMin)
		w := window{region: g.region(), from: at, to: at + g.logUniform(shortest, longest)}
		s = append(s, g.window(all, w)...)
		at = w.to + windowRestElections*g.election()
	}
	return s
}

// window generates the faults of a window whose region and times are set. It returns nil if the
// variants can hold nothing.
func (g *generator) window(all []Variant, w window) Schedule {
	g.pinnedRegion = &w.region
	defer func() { g.pinnedRegion = nil }()
	w.hold, w.node = g.windowHold(all, w.region)

	const (
		endReleased              = iota // the node continues its work
		endPowerLoss                    // it loses power while its work is still held
		endReleasedThenPowerLoss        // it loses power while it catches up with that work
	)
	heldUntil := w.to
	end := xrand.Pick(g.rng, endReleased, endPowerLoss, endReleasedThenPowerLoss)
	if end == endPowerLoss {
		heldUntil += faultDurationMin // even a late power loss must precede the release
	}
	s := g.plannedEntry(all, w.hold, w.from, heldUntil-w.from)
	if len(s) == 0 {
		return nil
	}
	s = g.withCause(s[0])
	if end != endReleased {
		s = append(s, g.plannedEntry(all, Kill{Nodes: w.node}, w.to+time.Millisecond, faultDurationMin)...)
	}
	return append(s, g.aimedFaults(all, w)...)
}

// aimedFaults generates the other faults of a window. Each starts once the runner has injected the
// previous one.
func (g *generator) aimedFaults(all []Variant, w window) (s Schedule) {
	gap := g.logUniform(g.election()/windowGapDivisor, g.election())
	for at := w.from + g.gap(gap); at < w.to; at += g.gap(gap) {
		withinWindow := func(low, high, _ time.Duration) time.Duration { return g.randomLength(low, high, w.to-at) }
		if e, ok := g.entryOf(g.aimedFault(all, w, w.to-at), at, withinWindow); ok {
			s = append(s, e)
			at += g.pace.scale(formOf(e.Fault).variant.busy)
		}
	}
	return s
}

// windowHold returns a fault that holds a window open on a replica of a region, or on PD. node
// selects the held node in later faults. hold is nil if the target supports no such fault.
func (g *generator) windowHold(all []Variant, region uint64) (hold Fault, node Selector) {
	holdsDisk := !includes(all, holds.Name) || (includes(all, diskFaults.Name) && xrand.OneIn(g.rng, heldDiskOdds))
	switch {
	case includes(all, goroutinePauses.Name) && !xrand.OneIn(g.rng, heldDeviceOdds):
		return g.fault(goroutinePauses), heldStore
	case !holdsDisk:
		return g.fault(holds), heldStore
	case g.opts.PDs > 0 && xrand.OneIn(g.rng, heldPDOdds):
		node = xrand.Pick(g.rng, Selector{Kind: SelectPDLeader}, pdMemberSelector(g.ordinal()))
		return diskStall(node), node
	}
	return diskStall(g.replicaOf(region)), heldStore
}

// aimedFault returns a fault that affects the node or the region of a window, and does not
// block the runner for the remaining time. It returns nil if it finds none.
func (g *generator) aimedFault(all []Variant, w window, remaining time.Duration) Fault {
	variants := xslices.Filter(all, func(v Variant) bool {
		fits := g.pace.scale(v.busy) < remaining
		return fits && v.needsPD() == w.node.selectsPD()
	})
	if w.node.selectsPD() {
		return g.matchingFault(variants, isRepeatable)
	}
	if xrand.OneIn(g.rng, heldNodeOdds) {
		g.pinned = w.node
		defer func() { g.pinned = Selector{} }()
		return g.matchingFault(variants, func(f Fault) bool { return isRepeatable(f) && targets(f, w.node) })
	}
	region := fmt.Sprintf("region(%s)", fieldText(reflect.ValueOf(w.region), ordinalRange))
	return g.matchingFault(variants, func(f Fault) bool {
		return isRepeatable(f) && (strings.Contains(Text(f), region) || targets(f, leaderSelector(w.region)))
	})
}
