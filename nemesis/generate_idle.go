package nemesis

import (
	"cmp"
	"math/rand/v2"
)

// Under load, faults follow each other so closely that a later one often repairs what an earlier one
// has broken, and none lasts long enough to exceed a liveness limit. The functions in this file
// generate a single pattern for a healed system with little load, where simulated time is cheap.
// Their common arguments are those of Generate.

// StepElections bounds the schedule of a race or a handover, in election times.
const StepElections = 16

// newStepGenerator returns a generator for the schedule of a race or a handover.
func newStepGenerator(rng *rand.Rand, selection Selection, stores int, opts Options) *generator {
	election := cmp.Or(opts.Election, ElectionOf(opts.target))
	g := newGenerator(rng, selection, StepElections*election, stores, opts)
	g.pace = timeScale(election) / timeScale(simElectionTime)
	return g
}

// GenerateRace generates one operation, such as a split, on the region with the given index, and
// faults that interrupt it. It returns nil if the variants have no operation that leads to one of
// opts.States.
func GenerateRace(rng *rand.Rand, selection Selection, region uint64, stores int, opts Options) Schedule {
	g := newStepGenerator(rng, selection, stores, opts)
	race := g.race(g.idleVariants(), region, 0 /* at */)
	return append(g.snapshotFaultsDuring(race), race...)
}

// idleVariants returns the available variants that leave every store with its data and its build.
func (g *generator) idleVariants() []Variant {
	return filter(g.enabled(), func(v Variant) bool { return v.traits&losesReplicas == 0 && g.isEpisodic(v) })
}
