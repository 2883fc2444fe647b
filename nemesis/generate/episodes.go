package generate

import (
	"slices"
	"time"

	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
)

// A schedule is a sequence of episodes, each several elections long. A short run is one episode.
// An episode has up to four parts:
//
//   - ambient faults, which are mild and last for the whole episode;
//   - an opening fault, which needs a healthy system;
//   - the faults of one pattern; see patterns.go;
//   - independent faults from a subset of the variants. In a sharded system, they may outlast the
//     episode.

const (
	// episodeElectionsMin and episodeElectionsMax bound the length of a run's episodes, in election
	// times.
	episodeElectionsMin = 4
	episodeElectionsMax = 24
	// expectedEntriesMax bounds the entries of all episodes together. The rest of GeneratedMax is
	// left for the faults that belong to no episode.
	expectedEntriesMax = nemesis.GeneratedMax * 3 / 4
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
func (g *generator) episodes(all []fault.Variant) (schedule nemesis.Schedule, episodes []Episode) {
	length := g.LogUniform(episodeElectionsMin*g.Election(), episodeElectionsMax*g.Election())
	if g.isLongRun() {
		length = min(length, longRunEpisodeElectionsMax*g.Election())
	}
	n := min(max(1, g.End/length), nemesis.GeneratedMax/episodeEntriesMin)
	// All episodes get equal shares of the entries, so that faults continue to the end.
	g.episodeEntriesMax = expectedEntriesMax / int(n)
	for i := range n {
		from := (g.End * i / n).Truncate(time.Millisecond)
		g.episodeEnd = (g.End * (i + 1) / n).Truncate(time.Millisecond)
		if g.heldUntil > from { // other faults would end the hold, or take its leader away
			from = g.heldUntil
			if from+g.Election() > g.episodeEnd {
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
func (g *generator) episode(all []fault.Variant, from time.Duration) (Episode, nemesis.Schedule) {
	episode := Episode{From: from, Pattern: independentPattern}
	var s nemesis.Schedule
	background := true
	if !g.Options.Light {
		s = g.ambientFaults(all, from)
		if opening, ok := g.openingFault(all, from); ok {
			// Other faults would make the system skip this one, so they follow it.
			s = append(s, opening)
			from = opening.End()
			if opening.For == 0 && g.Options.Supports(nemesis.NeedConcurrency) {
				// It takes an unknown time, and the others may begin at any stage of it.
				from = min(from+g.AroundElection(), g.episodeEnd)
			}
		}
		if p, faults := g.randomPattern(all, from); len(faults) > 0 {
			episode.Pattern = p.name
			s = append(s, faults...)
			background = p.needsBackground || g.isSharded() || xrand.OneIn(g.Rand, backgroundOdds)
			background = background && !p.excludesBackground
		}
	}
	if !background {
		return episode, s
	}

	variants := g.subset(all)
	episode.Variants = xslices.Map(variants, func(v fault.Variant) string { return v.Name })
	faults := g.independent(variants, from)
	s = append(s, faults...)
	if episode.Pattern == independentPattern && !g.Options.Light && nemesis.Includes(all, catalog.Kills.Name) &&
		xrand.OneIn(g.Rand, recoveryCrashOdds) {
		s = append(s, g.recoveryCrashes(faults)...)
	}
	return episode, s
}

// ambientFaults generates at most one ambient fault of each variant.
func (g *generator) ambientFaults(all []fault.Variant, from time.Duration) (s nemesis.Schedule) {
	for _, variant := range all {
		if !xrand.OneIn(g.Rand, ambientOdds) {
			continue
		}
		if f := g.matchingFault([]fault.Variant{variant}, g.isAmbient); f != nil {
			s = append(s, fault.Entry{At: from, For: g.episodeEnd - from, Fault: f})
		}
	}
	return s
}

// isAmbient reports whether stores can serve during a fault. Such a fault may last for a whole
// episode, and so widens the races that the other faults start. A target with slowdowns gets its delays
// from those instead.
func (g *generator) isAmbient(f fault.Fault) bool {
	isShort := func(delay time.Duration) bool {
		return delay < g.Election()/ambientDelayDivisor && !g.Options.Supports(catalog.NeedSlowdowns)
	}
	switch f := f.(type) {
	case catalog.CrashAt:
		return f.Points != 0
	case catalog.AdminCommandAt:
		return true
	case catalog.Disk:
		return f.Slow > 0 && isShort(f.Slow)
	case catalog.Net:
		return f.Loss == 0 && isShort(f.Delay)
	}
	return false
}

// openingFault may generate a short fault that needs a healthy system, soon after from.
func (g *generator) openingFault(all []fault.Variant, from time.Duration) (e fault.Entry, ok bool) {
	if !xrand.OneIn(g.Rand, openingOdds) {
		return fault.Entry{}, false
	}
	f := g.sampleFault(all, openingTries, needsHealth)
	if _, isDelayed := f.(catalog.DelayedLeader); isDelayed && g.isLongRun() {
		return fault.Entry{}, false // it would take the whole episode, and successions have it too
	}
	// The delay lets the system recover from the previous episode.
	delay := min(g.LogUniform(g.Election()/4, g.Election()), (g.episodeEnd-from)/2)
	shortest := func(low, _, remaining time.Duration) time.Duration { return min(low, remaining) }
	return g.entryOf(f, from+delay, shortest)
}

// needsHealth reports whether a fault is injected only while all stores are serving.
func needsHealth(f fault.Fault) bool {
	switch f.(type) {
	case catalog.BitRot, catalog.DamageFile, catalog.Wipe, catalog.ReplaceMember, catalog.DelayedLeader:
		return true
	}
	return false
}

// isSharded reports whether the target has regions. Most faults then affect only some of its Raft
// groups, and the others keep serving. It therefore gets more independent faults, of more variants.
func (g *generator) isSharded() bool { return g.Options.Supports(fault.NeedRegions) }

// hasFewFamilies reports whether the variants belong to at most fewFamilies families.
func hasFewFamilies(variants []fault.Variant) bool {
	families := map[string]bool{}
	for _, v := range variants {
		families[fault.FamilyOf(v.Name)] = true
	}
	delete(families, fault.ConditionsName)
	return len(families) <= fewFamilies
}

// subset returns a random subset of the variants (swarm testing, Groce et al. 2012). A bug that
// needs two particular faults to coincide is masked if ten others interfere, so the size is
// log-uniform, which makes small subsets common. Variants with a higher weight are more likely.
func (g *generator) subset(all []fault.Variant) (in []fault.Variant) {
	if hasFewFamilies(all) || g.isSharded() && xrand.OneIn(g.Rand, allVariantsOdds) {
		return all
	}
	size := xrand.LogBetween(g.Rand, 1, len(all))
	left := slices.Clone(all)
	for range size {
		i := g.WeightedIndex(weightsOf(left))
		in = append(in, left[i])
		left = slices.Delete(left, i, i+1)
	}
	return in
}

// conditionsShare bounds the weight of conditions, as a fraction of that of the other variants.
const conditionsShare = 1.0 / 6

// withConditions adds conditions to the variants of a run's episodes, if some of their faults can wait
// for a state of the target.
func (g *generator) withConditions(variants []fault.Variant) []fault.Variant {
	if catalog.Conditions.Unavailable(g.StoreCount, g.Options) != "" || g.fault(catalog.Conditions) == nil {
		return variants
	}
	total := 0.0
	for _, weight := range weightsOf(variants) {
		total += weight
	}
	scaled := catalog.Conditions
	scaled.Weight = min(1, total*conditionsShare)
	return append(slices.Clip(variants), scaled)
}
