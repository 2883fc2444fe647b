package nemesis

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"
)

// Under load, faults follow each other so closely that a later one often repairs what an earlier one
// has broken, and none lasts long enough to exceed a liveness limit. The functions in this file
// generate a single pattern for a healed system with little load, where simulated time is cheap.
// Their common arguments are those of Generate.

// StepElections bounds the schedule of a race or a handover, in election times.
const StepElections = 16

// newStepGenerator returns a generator for the schedule of a race or a handover.
func newStepGenerator(rng *rand.Rand, stores int, opts Options) *generator {
	election := cmp.Or(opts.Election, electionOf(opts.target))
	g := newGenerator(rng, StepElections*election, stores, opts)
	g.pace = timeScale(election) / timeScale(simElectionTime)
	return g
}

// GenerateRace generates one operation, such as a split, on the region with the given index, and
// faults that interrupt it. It returns nil if the families have no operation that leads to one of
// opts.States.
func GenerateRace(rng *rand.Rand, families []Family, region uint64, stores int, opts Options) Schedule {
	g := newStepGenerator(rng, stores, opts)
	race := g.race(g.idleFamilies(families), region, 0 /* at */)
	return append(g.snapshotCrashesDuring(race, families), race...)
}

// outageFaultsMax bounds the expected number of independent faults in GenerateOutages.
const outageFaultsMax = 4

// GenerateOutages generates a schedule in which one fault makes a node absent twice: for a sixth of
// the duration, and then for its last two thirds. The first outage shows whether a second one is handled
// like it. A few independent faults occur early in the second, so that the system must complete
// their work without the node. It returns nil if the families cannot make a node absent.
func GenerateOutages(rng *rand.Rand, families []Family, duration time.Duration, stores int, opts Options) Schedule {
	g := newGenerator(rng, duration, stores, opts)
	families = g.idleFamilies(families)
	sixth := (duration / 6).Truncate(time.Millisecond)
	absence := g.randomAbsence(families)
	if absence == nil || sixth == 0 {
		return nil
	}
	s := Schedule{
		{At: 0, For: sixth, Fault: absence},
		{At: 2 * sixth, For: 4 * sixth, Fault: absence},
	}
	g.timedEntries = slices.Clone(s)

	// Healing another fault could end the absence, so only faults without a duration are added.
	instantaneous := filter(families, func(f Family) bool { return f.heal == nil })
	if len(instantaneous) == 0 {
		return s
	}
	// The other nodes first get time to notice the absence.
	from := (5 * sixth / 2).Truncate(time.Millisecond)
	g.end = 4 * sixth
	g.episodeEnd = g.end
	g.episodeEntriesMax = 2 * outageFaultsMax
	faults := g.independent(g.subset(instantaneous), from)
	// A conditional fault, or its cause, may still have one.
	faults = slices.DeleteFunc(faults, func(e Entry) bool { return e.For > 0 })
	return append(s, g.dropLate(faults)...)
}

// idleFamilies returns the available families that leave every store with its data and its build.
func (g *generator) idleFamilies(all []Family) []Family {
	return filter(all, func(f Family) bool {
		return f.Unavailable(g.stores, g.opts) == "" && f.traits&losesReplicas == 0 && g.isEpisodic(f)
	})
}
