package generate

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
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
	generate func(g *generator, all []fault.Variant, from time.Duration) nemesis.Schedule
}

// The names of the patterns to which other code refers.
const (
	independentPattern = "independent"
	repetitionPattern  = "repetition"
	windowPattern      = "window"
	successionPattern  = "succession"
)

func (g *generator) patterns(all []fault.Variant) []pattern {
	patterns := []pattern{
		{name: independentPattern,
			generate: func(*generator, []fault.Variant, time.Duration) nemesis.Schedule { return nil }},
		{name: "chain", generate: (*generator).chain},
		{name: repetitionPattern, generate: (*generator).repetition},
		{name: "outage", needsBackground: true, generate: (*generator).outage},
		{name: windowPattern, excludesBackground: true, generate: (*generator).windows},
	}
	if nemesis.Includes(all, fault.ConditionsName) {
		patterns = append(patterns, pattern{name: "race", generate: (*generator).races})
	}
	if g.hasElections() {
		patterns = append(patterns,
			pattern{name: successionPattern, excludesBackground: true, generate: (*generator).successions})
	}
	return patterns
}

func (g *generator) patternWeight(p pattern, all []fault.Variant) float64 {
	switch {
	case p.name == independentPattern && g.isSharded():
		return 4 // a pattern disturbs few of the regions, and uses few of the many variants
	case p.name == repetitionPattern:
		return 2 // a bug with a narrow window, such as etcd's issue 13766, needs very many crashes
	case p.name == successionPattern && g.isLongRun():
		return 10 // faults at fixed times cause hardly any elections or snapshots
	case p.name == windowPattern && nemesis.Includes(all, catalog.GoroutinePauses.Name):
		return 2 // each window tries only one of the many places at which a goroutine can be held
	}
	return 1
}

// randomPattern chooses a pattern and generates its faults. It returns no faults for an episode of
// independent faults.
func (g *generator) randomPattern(all []fault.Variant, from time.Duration) (pattern, nemesis.Schedule) {
	patterns := g.patterns(all)
	weights := xslices.Map(patterns, func(p pattern) float64 { return g.patternWeight(p, all) })
	p := patterns[g.WeightedIndex(weights)]
	return p, p.generate(g, all, from)
}

// independent generates faults of the given variants as a Poisson process. The rate of each variant
// and the mean gap are random.
func (g *generator) independent(variants []fault.Variant, from time.Duration) (s nemesis.Schedule) {
	g.SingleVariant = len(variants) == 1
	rates := g.rates(variants)
	gap := g.meanGap(from)
	for at := from + g.gap(gap); at < g.episodeEnd; at += g.gap(gap) {
		variant := variants[g.WeightedIndex(rates)]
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
	_, high := g.ScaleRange(0, gapMax)
	gap := g.LogUniform(g.Election()/2, max(g.Election(), high))
	if g.isSharded() {
		gap /= shardedSpeedup
	}
	if g.Options.Light {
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
func (g *generator) recoveryCrashes(faults nemesis.Schedule) (s nemesis.Schedule) {
	for _, e := range faults {
		overlapsPrevious := len(s) > 0 && e.End() < s[len(s)-1].End()
		if e.For == 0 || overlapsPrevious {
			continue
		}
		if f := g.faultOn([]fault.Variant{catalog.Kills}, g.affectedStore(e.Fault), stopsStore); f != nil {
			times := xrand.Between(g.Rand, 1, recoveryCrashesMax)
			s = append(s, g.repeat(f, e.End()+time.Millisecond, times)...)
		}
	}
	return s
}

// affectedStore returns a selector for the store that recovers after f, or for a random store if f
// aims at no single one.
func (g *generator) affectedStore(f fault.Fault) fault.Selector {
	for i := range g.StoreCount {
		if targets(f, g.StoreAt(i)) {
			return g.StoreAt(i)
		}
	}
	random := g.Store()
	if roleSelector.MatchString(fault.Text(f)) {
		return fault.HealedStore // another store may have that role by then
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
func (g *generator) chain(all []fault.Variant, at time.Duration) (s nemesis.Schedule) {
	absent := g.DownMax()
	ring := g.Rand.Perm(g.StoreCount) // the order in which the stores are absent
	election := g.Election()
	for i := 0; absent > 0 && at+election/2 < g.episodeEnd && len(s) < g.episodeEntriesMax; i += absent {
		lasts := min(g.LogUniform(election/2, 2*election), g.episodeEnd-at)
		for k := range absent {
			if f := g.faultOn(all, g.StoreAt(ring[(i+k)%g.StoreCount]), isAbsence); f != nil {
				s = append(s, fault.Entry{At: at, For: lasts, Fault: f})
			}
		}
		// The next minority leaves shortly before this one returns.
		at += lasts - g.LogUniform(time.Millisecond, lasts/4)
		crash := g.faultOn(all, g.StoreAt(ring[(i+2*absent)%g.StoreCount]), stopsStore)
		if crash != nil && !xrand.OneIn(g.Rand, chainCrashOdds) {
			start := at - g.LogUniform(time.Millisecond, lasts/2)
			s = append(s,
				fault.Entry{At: start, For: min(g.randomShortLength(crash), g.episodeEnd-start), Fault: crash})
		}
	}
	g.timedEntries = append(g.timedEntries, s...)
	return s
}

// One in chainCrashOdds steps of a chain has no crash.
const chainCrashOdds = 4

// isAbsence reports whether a fault keeps a store from taking part for as long as it lasts.
func isAbsence(f fault.Fault) bool {
	_, intermittent := f.(catalog.ShapedPartition)
	return !intermittent && fault.TraitsOf(f)&(fault.TakesLinks|fault.AlwaysEffective) != 0 && !fault.ArmsFailpoint(f)
}

// stopsStore reports whether a fault stops one store without waiting for a failpoint.
func stopsStore(f fault.Fault) bool { return fault.TraitsOf(f)&fault.TakesStore != 0 }

// One in anyRepetitionOdds repetitions has an arbitrary fault instead of one that stops a store.
const anyRepetitionOdds = 3

// repetition injects one fault again and again, because a bug with a narrow window needs dozens of
// attempts. Most repetitions stop one store, since recovery runs only once per crash. The
// other stores then keep serving, so there is always something new to recover.
func (g *generator) repetition(all []fault.Variant, from time.Duration) nemesis.Schedule {
	f := g.faultOn(all, g.Store(), stopsStore)
	if f == nil || xrand.OneIn(g.Rand, anyRepetitionOdds) {
		f = g.matchingFault(all, isRepeatable)
	}
	if f == nil {
		return nil
	}
	return g.repeat(f, from, g.episodeEntriesMax)
}

// repeat returns up to n short injections of f after the given time, at regular intervals.
func (g *generator) repeat(f fault.Fault, at time.Duration, n int) (s nemesis.Schedule) {
	lasts := g.randomShortLength(f)
	gap := g.LogUniform(g.Election()/12, g.Election()/5)
	if lasts == 0 { // the fault may take a while to inject
		gap *= 4
	}
	for at += gap; at+lasts < g.episodeEnd && len(s) < n; at += lasts + gap {
		s = append(s, fault.Entry{At: at, For: lasts, Fault: f})
	}
	g.timedEntries = append(g.timedEntries, s...)
	if fault.ArmsFailpoint(f) {
		s = slices.Concat(xslices.Map(s, g.withCause)...)
	}
	return s
}

// outage keeps one node absent for the rest of the episode, while independent faults continue. The
// others must make progress without the node and compact their logs, and the node must then catch up
// with everything that it has missed.
func (g *generator) outage(all []fault.Variant, from time.Duration) nemesis.Schedule {
	whole := func(_, _, _ time.Duration) time.Duration { return g.episodeEnd - from }
	if from >= g.episodeEnd {
		return nil
	}
	if e, ok := g.entryOf(g.randomAbsence(all), from, whole); ok {
		return nemesis.Schedule{e}
	}
	return nil
}

// randomAbsence returns a fault that makes one store or one member of PD absent. It returns nil if
// the variants have none, or if the system cannot spare a node.
func (g *generator) randomAbsence(all []fault.Variant) (f fault.Fault) {
	if g.DownMax() > 0 {
		f = g.randomStoreAbsence(all)
	}
	if g.Options.PDs > 2 && (f == nil || xrand.OneIn(g.Rand, pdOutageOdds)) {
		return cmp.Or(g.matchingFault(all, isPDAbsence), f)
	}
	return f
}

// randomStoreAbsence returns a fault that makes a random store absent or holds a part of its work,
// or nil. It ignores the variants' weights, because a system detects each kind of absence with a
// mechanism of its own.
func (g *generator) randomStoreAbsence(all []fault.Variant) fault.Fault {
	store := g.Store()
	isWanted := func(f fault.Fault) bool { return isAbsence(f) || nemesis.HoldsWindow(f) }
	for _, i := range g.Rand.Perm(len(all)) {
		if f := g.faultOn(all[i:i+1], store, isWanted); f != nil {
			return f
		}
	}
	return nil
}

// In one of pdOutageOdds outages, the absent node is a member of PD, if PD can spare one.
const pdOutageOdds = 4

// isPDAbsence reports whether a fault keeps one member of PD from taking part while it lasts.
func isPDAbsence(f fault.Fault) bool {
	isOneMember := func(sel fault.Selector) bool { return sel.SelectsPD() && sel != fault.EveryPDMember }
	switch f := f.(type) {
	case catalog.Kill:
		return isOneMember(f.Nodes)
	case catalog.Partition:
		return isOneMember(f.First) && f.PD == fault.SideOut
	case catalog.WipePD:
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
	hold fault.Fault
	// node selects the held node.
	node fault.Selector
	// region is the index of the region at which the other faults aim.
	region uint64
	// from and to are the start and the end of the window.
	from, to time.Duration
}

// windows generates one window after another, each on a random node and region.
func (g *generator) windows(all []fault.Variant, at time.Duration) (s nemesis.Schedule) {
	if g.hasElections() {
		return g.rounds(all, at, (*round).heldRound)
	}
	shortest := windowElectionsMin * g.Election()
	for at+shortest+faultDurationMin < g.episodeEnd && len(s) < g.episodeEntriesMax {
		longest := min(windowElectionsMax*g.Election(), g.faultsEnd()-at-faultDurationMin)
		w := window{region: g.Region(), from: at, to: at + g.LogUniform(shortest, longest)}
		s = append(s, g.window(all, w)...)
		at = w.to + windowRestElections*g.Election()
	}
	return s
}

// window generates the faults of a window whose region and times are set. It returns nil if the
// variants can hold nothing.
func (g *generator) window(all []fault.Variant, w window) nemesis.Schedule {
	g.PinnedRegion = &w.region
	defer func() { g.PinnedRegion = nil }()
	w.hold, w.node = g.windowHold(all, w.region)

	const (
		endReleased              = iota // the node continues its work
		endPowerLoss                    // it loses power while its work is still held
		endReleasedThenPowerLoss        // it loses power while it catches up with that work
	)
	heldUntil := w.to
	end := xrand.Pick(g.Rand, endReleased, endPowerLoss, endReleasedThenPowerLoss)
	if end == endPowerLoss {
		heldUntil += faultDurationMin // even a late power loss must precede the release
	}
	s := g.plannedEntry(all, w.hold, w.from, heldUntil-w.from)
	if len(s) == 0 {
		return nil
	}
	s = g.withCause(s[0])
	if end != endReleased {
		s = append(s, g.plannedEntry(all, catalog.Kill{Nodes: w.node}, w.to+time.Millisecond, faultDurationMin)...)
	}
	return append(s, g.aimedFaults(all, w)...)
}

// aimedFaults generates the other faults of a window. Each starts once the runner has injected the
// previous one.
func (g *generator) aimedFaults(all []fault.Variant, w window) (s nemesis.Schedule) {
	gap := g.LogUniform(g.Election()/windowGapDivisor, g.Election())
	for at := w.from + g.gap(gap); at < w.to; at += g.gap(gap) {
		withinWindow := func(low, high, _ time.Duration) time.Duration { return g.randomLength(low, high, w.to-at) }
		if e, ok := g.entryOf(g.aimedFault(all, w, w.to-at), at, withinWindow); ok {
			s = append(s, e)
			at += g.Pace.Scale(fault.FormOf(e.Fault).Variant.Busy)
		}
	}
	return s
}

// windowHold returns a fault that holds a window open on a replica of a region, or on PD. node
// selects the held node in later faults. hold is nil if the target supports no such fault.
func (g *generator) windowHold(all []fault.Variant, region uint64) (hold fault.Fault, node fault.Selector) {
	holdsDisk := !nemesis.Includes(all, catalog.Holds.Name) ||
		(nemesis.Includes(all, catalog.DiskFaults.Name) && xrand.OneIn(g.Rand, heldDiskOdds))
	switch {
	case nemesis.Includes(all, catalog.GoroutinePauses.Name) && !xrand.OneIn(g.Rand, heldDeviceOdds):
		return g.fault(catalog.GoroutinePauses), fault.HeldStore
	case !holdsDisk:
		return g.fault(catalog.Holds), fault.HeldStore
	case g.Options.PDs > 0 && xrand.OneIn(g.Rand, heldPDOdds):
		node = xrand.Pick(g.Rand, fault.Selector{Kind: fault.SelectPDLeader}, fault.PDMemberSelector(g.Ordinal()))
		return catalog.DiskStall(node), node
	}
	return catalog.DiskStall(g.ReplicaOf(region)), fault.HeldStore
}

// aimedFault returns a fault that affects the node or the region of a window, and does not
// block the runner for the remaining time. It returns nil if it finds none.
func (g *generator) aimedFault(all []fault.Variant, w window, remaining time.Duration) fault.Fault {
	variants := xslices.Filter(all, func(v fault.Variant) bool {
		fits := g.Pace.Scale(v.Busy) < remaining
		return fits && v.NeedsPD() == w.node.SelectsPD()
	})
	if w.node.SelectsPD() {
		return g.matchingFault(variants, isRepeatable)
	}
	if xrand.OneIn(g.Rand, heldNodeOdds) {
		g.PinnedStore = w.node
		defer func() { g.PinnedStore = fault.Selector{} }()
		return g.matchingFault(variants, func(f fault.Fault) bool { return isRepeatable(f) && targets(f, w.node) })
	}
	region := fmt.Sprintf("region(%s)", fault.IndexText(w.region))
	return g.matchingFault(variants, func(f fault.Fault) bool {
		return isRepeatable(f) &&
			(strings.Contains(fault.Text(f), region) || targets(f, fault.LeaderSelector(w.region)))
	})
}
