package nemesis

import (
	"math"
	"slices"
	"strings"
	"time"

	"ordeal/world"
)

// The schedule of a real system is a sequence of episodes, each several elections long. A short run
// is one episode. An episode has independent faults, a chain or a repetition. Independent faults
// come from a random subset of the families (swarm testing, Groce et al. 2012), and are sometimes
// followed by crashes of the recovering stores. Chains, opening faults and ambient faults use all
// families, but some runs omit all faults that end a process; see omitExits.
const (
	// The range of the length of a run's episodes, in election times.
	episodeElectionsMin, episodeElectionsMax = 4, 24
	// In one of backgroundOdds episodes with a chain or a repetition, independent faults are added.
	backgroundOdds = 2
	// One in openingOdds episodes opens with a fault that needs a healthy system.
	openingOdds = 2
	// In one of ambientOdds episodes, a family that has ambient faults contributes one.
	ambientOdds = 3
)

// episodes generates the schedule of a real system from the available families.
func (g *generator) episodes(all []Family) (s Schedule) {
	end := g.end
	all = g.omitExits(all)
	length := g.logUniform(episodeElectionsMin*g.election(), episodeElectionsMax*g.election())
	n := min(max(1, end/length), generatedMax/episodeEntriesMin)
	for i := range n {
		// The faults of an episode end within it.
		from := (end * i / n).Truncate(time.Millisecond)
		g.end = (end * (i + 1) / n).Truncate(time.Millisecond)
		// All episodes get equal shares of the entries, so that faults continue to the end.
		entries := g.episode(all, from)
		s = append(s, entries[:min(len(entries), expectedEntriesMax/int(n))]...)
	}
	return s
}

// One in noExitOdds runs has no fault that ends a process.
const noExitOdds = 4

// omitExits makes some runs omit the faults that end a process, and returns the families that
// remain. Those faults mask other bugs: a restart erases wrong state in memory and closes the
// clients' streams.
func (g *generator) omitExits(all []Family) []Family {
	g.noExits = g.rng.IntN(noExitOdds) == 0
	remaining := filter(all, func(f Family) bool { return !g.noExits || g.fault(f) != nil })
	if len(remaining) > 0 {
		return remaining
	}
	// Every requested fault ends a process, and the run must not be empty.
	g.noExits = false
	return all
}

// endsProcess reports whether a fault makes a store's process exit.
func endsProcess(f Fault) bool {
	switch f := unwrapWhen(f).(type) {
	case CrashAt:
		return f.Act.Kind == ActCrash
	case DeposedLeader:
		return !f.Transfer
	case Restart, ReplaceMember:
		return true
	}
	return traitsOf(f)&(takesStore|takesStores) != 0
}

// episodeEntriesMin is the number of entries that each episode may have at least. It makes the
// episodes of a very long run longer.
const episodeEntriesMin = 40

// episode generates faults between from and g.end.
func (g *generator) episode(all []Family, from time.Duration) Schedule {
	var first Schedule
	for _, family := range all {
		if f := g.matchingFault([]Family{family}, isAmbient); f != nil && g.rng.IntN(ambientOdds) == 0 {
			first = append(first, Entry{At: from, For: g.end - from, Fault: f})
		}
	}
	// Other faults would make the system skip such a fault, so they follow it.
	if f := g.matchingFault(all, needsHealth); f != nil && g.rng.IntN(openingOdds) == 0 {
		opening := Family{generate: func(*generator) Fault { return f }}
		shortest := func(low, _, remaining time.Duration) time.Duration { return min(low, remaining) }
		delay := min(g.logUniform(g.election()/4, g.election()), (g.end-from)/2)
		if e, ok := g.entry(opening, from+delay, shortest); ok {
			first = append(first, e)
			from = e.end()
		}
	}
	return append(first, g.pattern(all, from)...)
}

// needsHealth reports whether a fault is injected only while all stores are serving.
func needsHealth(f Fault) bool {
	switch f.(type) {
	case DamageFile, WipeNode, ReplaceMember, DelayedLeader:
		return true
	}
	return false
}

// pattern generates a chain, a repetition or independent faults between from and g.end.
func (g *generator) pattern(all []Family, from time.Duration) (s Schedule) {
	families := g.subset(all)
	switch g.rng.IntN(3) {
	case 0:
		s = g.chain(all, from)
	case 1:
		s = g.repetition(all, families, from)
	}
	independent := len(s) == 0
	if independent || g.rng.IntN(backgroundOdds) == 0 {
		g.singleFamily = len(families) == 1
		s = append(s, g.schedule(families, all, g.rates(families), from, g.meanGap())...)
	}
	if independent && includes(all, kills.Name) && g.rng.IntN(2) == 0 {
		s = append(s, g.recoveryCrashes(s)...)
	}
	return s
}

// isAmbient reports whether stores can serve during a fault. Such a fault may last for a whole
// episode, and so widens the races that the other faults start.
func isAmbient(f Fault) bool {
	switch f := f.(type) {
	case CrashAt:
		return f.Points != 0
	case AdminCommandAt:
		return true
	case Disk:
		return f.Slow > 0 && f.Slow < ambientDelayMax
	case Net:
		return f.Loss == 0 && f.Delay < ambientDelayMax
	}
	return false
}

// ambientDelayMax bounds the delay of each sync or message in an ambient fault.
const ambientDelayMax = 50 * time.Millisecond

// election returns the time that the target needs to elect a leader.
func (g *generator) election() time.Duration { return g.pace.scale(SimElectionTime) }

// subset returns a random subset of the families. Its size is log-uniform, so small subsets, in
// which no fault masks another, are common.
func (g *generator) subset(all []Family) (in []Family) {
	all = slices.Clone(all)
	for range int(math.Pow(float64(len(all)+1), g.rng.Float64())) {
		i := g.rng.IntN(len(all))
		in = append(in, all[i])
		all = slices.Delete(all, i, i+1)
	}
	return in
}

// chain attacks the intersection of quorums. A minority of the stores is absent and falls behind.
// Then it returns, and another minority leaves. The one store that belongs to both quorums must
// carry all committed state across, and it crashes at about that moment. The roles then rotate.
// With three stores, two steps look like this:
//
//	s1  absent--------|              crash
//	s2              |absent----------|
//	s3            crash            |absent--------
func (g *generator) chain(all []Family, at time.Duration) (s Schedule) {
	absent := g.downMax()
	ring := g.rng.Perm(g.stores) // the order in which the stores are absent
	election := g.election()
	last := "" // the family of the previous absence
	// Healing a fault ends all faults of its family, so the families of consecutive absences
	// differ.
	isNewAbsence := func(f Fault) bool { return isAbsence(f) && healingFamily(f) != last }
	for i := 0; absent > 0 && at+election/2 < g.end; i += absent {
		lasts := min(g.logUniform(election/2, 2*election), g.end-at)
		family := ""
		for k := range absent {
			if f := g.faultOn(all, ring[(i+k)%g.stores], isNewAbsence); f != nil {
				s = append(s, Entry{At: at, For: lasts, Fault: f})
				family = healingFamily(f)
			}
		}
		last = family
		// The next minority leaves shortly before this one returns.
		at += lasts - g.logUniform(time.Millisecond, lasts/4)
		if f := g.faultOn(all, ring[(i+2*absent)%g.stores], stopsStore); f != nil && g.rng.IntN(chainCrashOdds) > 0 {
			before := g.logUniform(time.Millisecond, lasts/2)
			s = append(s, Entry{At: at - before, For: min(g.randomShortLength(f), g.end-at+before), Fault: f})
		}
	}
	g.timedEntries = append(g.timedEntries, s...)
	return s
}

// One in chainCrashOdds steps of a chain has no crash.
const chainCrashOdds = 4

// isAbsence reports whether a fault keeps a store from taking part for as long as it lasts.
func isAbsence(f Fault) bool {
	_, intermittent := f.(Shape)
	return !intermittent && traitsOf(f)&(takesLinks|alwaysEffective) != 0
}

// stopsStore reports whether a fault may stop one store.
func stopsStore(f Fault) bool { return traitsOf(f)&(takesStore|takesPoint) != 0 }

// repetition injects one fault again and again, because a bug with a narrow window needs dozens of
// attempts. Most repetitions stop one store, since recovery runs only once per crash. The
// other stores then keep serving, so there is always something new to recover.
func (g *generator) repetition(all, families []Family, at time.Duration) (s Schedule) {
	f := g.faultOn(all, g.rng.IntN(g.stores), stopsStore)
	if f == nil || g.rng.IntN(3) == 0 {
		f = g.fault(families[g.weightedIndex(g.rates(families))])
	}
	if _, waits := f.(delayedFault); f == nil || waits {
		return nil
	}
	return g.repeat(f, at, generatedMax)
}

// repeat returns up to n short injections of f after the given time, at regular intervals.
func (g *generator) repeat(f Fault, at time.Duration, n int) (s Schedule) {
	lasts := g.randomShortLength(f)
	gap := g.logUniform(g.election()/12, g.election()/5)
	if lasts == 0 { // the fault may take a while to inject
		gap *= 4
	}
	for at += gap; at+lasts < g.end && len(s) < n; at += lasts + gap {
		s = append(s, Entry{At: at, For: lasts, Fault: f})
	}
	g.timedEntries = append(g.timedEntries, s...)
	return s
}

// recoveryCrashes crashes a store several times just after some of the given faults have ended. A
// store that catches up is busier than at any other time, and runs code that rarely runs otherwise.
func (g *generator) recoveryCrashes(faults Schedule) (s Schedule) {
	for _, e := range faults {
		if e.For == 0 || len(s) > 0 && e.end() < s[len(s)-1].end() {
			continue
		}
		stores := storesOf(g.opts.Target)
		i := slices.IndexFunc(stores, func(n world.NodeID) bool { return targets(e.Fault, Store(n)) })
		if i < 0 {
			i = g.rng.IntN(len(stores))
		}
		if f := g.faultOn([]Family{kills}, i, stopsStore); f != nil {
			s = append(s, g.repeat(f, e.end()+time.Millisecond, 1+g.rng.IntN(recoveryCrashesMax))...)
		}
	}
	return s
}

// recoveryCrashesMax bounds the crashes after one fault.
const recoveryCrashesMax = 8

// targets reports whether a fault names the given selector.
func targets(f Fault, sel Selector) bool { return strings.Contains(Text(f), sel.String()) }

// randomShortLength returns a duration from the low end of a fault's range, or 0 if the fault has
// none.
func (g *generator) randomShortLength(f Fault) time.Duration {
	if !hasDuration(f) {
		return 0
	}
	low, high := g.durationRange(f)
	if FamilyOf(f) == kills.Name {
		low = faultDurationMin // recovery does not depend on the downtime
	}
	return g.logUniform(low, min(high, 4*low))
}

// faultOn generates a fault with a duration that targets the i-th store, starts at once in any
// state, and satisfies want. It returns nil if it finds none.
func (g *generator) faultOn(families []Family, i int, want func(Fault) bool) Fault {
	g.pinned = Store(storesOf(g.opts.Target)[i])
	defer func() { g.pinned = Selector{} }()
	return g.matchingFault(families, func(f Fault) bool {
		return hasDuration(f) && startDelayOf(f) == 0 && !needsHealth(f) && want(f) && targets(f, g.pinned)
	})
}

// matchingFault generates a fault that satisfies want, or returns nil if it finds none.
func (g *generator) matchingFault(families []Family, want func(Fault) bool) Fault {
	for range faultTries * len(families) {
		if f := g.fault(families[g.weightedIndex(g.rates(families))]); f != nil && want(f) {
			return f
		}
	}
	return nil
}
