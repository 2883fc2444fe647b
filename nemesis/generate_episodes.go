package nemesis

import (
	"slices"
	"time"

	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
)

// A schedule is a sequence of episodes, each several elections long. A short run is one episode.
// An episode has up to four parts:
//
//   - ambient faults, which are mild and last for the whole episode;
//   - an opening fault, which needs a healthy system;
//   - the faults of one pattern; see generate_patterns.go;
//   - independent faults from a subset of the variants. In a sharded system, they may outlast the
//     episode.

const (
	// episodeElectionsMin and episodeElectionsMax bound the length of a run's episodes, in election
	// times.
	episodeElectionsMin = 4
	episodeElectionsMax = 24
	// expectedEntriesMax bounds the entries of all episodes together. The rest of generatedMax is
	// left for the faults that belong to no episode.
	expectedEntriesMax = generatedMax * 3 / 4
	// episodeEntriesMin is the number of entries that each episode may have at least. It makes the
	// episodes of a very long run longer.
	episodeEntriesMin = 40
	// In one of backgroundOdds episodes with a pattern, independent faults are added. A sharded
	// system gets them unless the pattern excludes them.
	backgroundOdds = 2
	// In one of allVariantsOdds episodes of a sharded system, the subset has all variants.
	allVariantsOdds = 2
	// fewFamilies is the largest number of families whose variants are always used together. A user who
	// names so few has already chosen a subset.
	fewFamilies = 5
	// One in openingOdds episodes may open with a fault that needs a healthy system.
	openingOdds = 2
	// openingTries is the number of random faults among which such an episode looks for one. It is
	// small, so that a rare variant does not open every episode merely because no other can.
	openingTries = 24
	// In one of ambientOdds episodes, a variant that has ambient faults contributes one.
	ambientOdds = 3
	// ambientDelayDivisor divides the election time to bound each delay of an ambient fault.
	ambientDelayDivisor = 6
)

// Episode describes a part of a generated schedule.
type Episode struct {
	// From is the offset from the start of the chaos phase.
	From time.Duration
	// Pattern is "independent", "chain", "repetition", "outage", "race", "window" or "succession".
	Pattern string
	// Variants names the variants from which the episode's independent faults were chosen. It is
	// empty if the episode has none.
	Variants []string
}

// episodes divides the run into episodes of equal length, and generates their faults.
func (g *generator) episodes(all []Variant) (schedule Schedule, episodes []Episode) {
	length := g.logUniform(episodeElectionsMin*g.election(), episodeElectionsMax*g.election())
	if g.isLongRun() {
		length = min(length, longRunEpisodeElectionsMax*g.election())
	}
	n := min(max(1, g.end/length), generatedMax/episodeEntriesMin)
	// All episodes get equal shares of the entries, so that faults continue to the end.
	g.episodeEntriesMax = expectedEntriesMax / int(n)
	for i := range n {
		from := (g.end * i / n).Truncate(time.Millisecond)
		g.episodeEnd = (g.end * (i + 1) / n).Truncate(time.Millisecond)
		if g.heldUntil > from { // other faults would end the hold, or take its leader away
			from = g.heldUntil
			if from+g.election() > g.episodeEnd {
				continue
			}
		}
		episode, s := g.episode(all, from)
		episodes = append(episodes, episode)
		schedule = append(schedule, s[:min(len(s), g.episodeEntriesMax)]...)
	}
	return schedule, episodes
}

// episode generates faults between from and g.episodeEnd.
func (g *generator) episode(all []Variant, from time.Duration) (Episode, Schedule) {
	episode := Episode{From: from, Pattern: independentPattern}
	var s Schedule
	background := true
	if !g.opts.Light {
		s = g.ambientFaults(all, from)
		if opening, ok := g.openingFault(all, from); ok {
			// Other faults would make the system skip this one, so they follow it.
			s = append(s, opening)
			from = opening.end()
			if opening.For == 0 && g.opts.supports(needConcurrency) {
				// It takes an unknown time, and the others may begin at any stage of it.
				from = min(from+g.aroundElection(), g.episodeEnd)
			}
		}
		if p, faults := g.randomPattern(all, from); len(faults) > 0 {
			episode.Pattern = p.name
			s = append(s, faults...)
			background = p.needsBackground || g.isSharded() || xrand.OneIn(g.rng, backgroundOdds)
			background = background && !p.excludesBackground
		}
	}
	if !background {
		return episode, s
	}

	variants := g.subset(all)
	episode.Variants = xslices.Map(variants, func(v Variant) string { return v.Name })
	faults := g.independent(variants, from)
	s = append(s, faults...)
	if episode.Pattern == independentPattern && !g.opts.Light && includes(all, kills.Name) &&
		xrand.OneIn(g.rng, recoveryCrashOdds) {
		s = append(s, g.recoveryCrashes(faults)...)
	}
	return episode, s
}

// ambientFaults generates at most one ambient fault of each variant.
func (g *generator) ambientFaults(all []Variant, from time.Duration) (s Schedule) {
	for _, variant := range all {
		if !xrand.OneIn(g.rng, ambientOdds) {
			continue
		}
		if f := g.matchingFault([]Variant{variant}, g.isAmbient); f != nil {
			s = append(s, Entry{At: from, For: g.episodeEnd - from, Fault: f})
		}
	}
	return s
}

// isAmbient reports whether stores can serve during a fault. Such a fault may last for a whole
// episode, and so widens the races that the other faults start. A target with slowdowns gets its delays
// from those instead.
func (g *generator) isAmbient(f Fault) bool {
	isShort := func(delay time.Duration) bool {
		return delay < g.election()/ambientDelayDivisor && !g.opts.supports(needSlowdowns)
	}
	switch f := f.(type) {
	case crashAt:
		return f.Points != 0
	case adminCommandAt:
		return true
	case diskFault:
		return f.Slow > 0 && isShort(f.Slow)
	case netFault:
		return f.Loss == 0 && isShort(f.Delay)
	}
	return false
}

// openingFault may generate a short fault that needs a healthy system, soon after from.
func (g *generator) openingFault(all []Variant, from time.Duration) (e Entry, ok bool) {
	if !xrand.OneIn(g.rng, openingOdds) {
		return Entry{}, false
	}
	f := g.sampleFault(all, openingTries, needsHealth)
	if _, isDelayed := f.(delayedLeader); isDelayed && g.isLongRun() {
		return Entry{}, false // it would take the whole episode, and successions have it too
	}
	// The delay lets the system recover from the previous episode.
	delay := min(g.logUniform(g.election()/4, g.election()), (g.episodeEnd-from)/2)
	shortest := func(low, _, remaining time.Duration) time.Duration { return min(low, remaining) }
	return g.entryOf(f, from+delay, shortest)
}

// needsHealth reports whether a fault is injected only while all stores are serving.
func needsHealth(f Fault) bool {
	switch f.(type) {
	case bitRotFault, damageFile, Wipe, replaceMember, delayedLeader:
		return true
	}
	return false
}

// election returns the time that the target needs to elect a leader.
func (d *Dice) election() time.Duration { return d.pace.scale(simElectionTime) }

// isSharded reports whether the target has regions. Most faults then affect only some of its Raft
// groups, and the others keep serving. It therefore gets more independent faults, of more variants.
func (g *generator) isSharded() bool { return g.opts.supports(needRegions) }

// hasFewFamilies reports whether the variants belong to at most fewFamilies families.
func hasFewFamilies(variants []Variant) bool {
	families := map[string]bool{}
	for _, v := range variants {
		families[FamilyOf(v.Name)] = true
	}
	delete(families, conditionsName)
	return len(families) <= fewFamilies
}

// subset returns a random subset of the variants (swarm testing, Groce et al. 2012). A bug that
// needs two particular faults to coincide is masked if ten others interfere, so the size is
// log-uniform, which makes small subsets common. Variants with a higher weight are more likely.
func (g *generator) subset(all []Variant) (in []Variant) {
	if hasFewFamilies(all) || g.isSharded() && xrand.OneIn(g.rng, allVariantsOdds) {
		return all
	}
	size := xrand.LogBetween(g.rng, 1, len(all))
	left := slices.Clone(all)
	for range size {
		i := g.weightedIndex(weightsOf(left))
		in = append(in, left[i])
		left = slices.Delete(left, i, i+1)
	}
	return in
}

// hasSimulatedDisks reports whether the target's stores are no processes. Such a store recovers in no
// time, so that its targeted crashes can overlap any other fault.
func (d *Dice) hasSimulatedDisks() bool { return !d.opts.supports(needProcesses) }
