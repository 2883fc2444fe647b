package simtest

import (
	"math/rand/v2"
	"slices"
	"time"
)

// KnobGroups returns the groups that Config.Defaults can set to their simplest values, in order.
// A failure is easier to understand without, for example, a bad network that it does not need.
func KnobGroups() []string {
	return []string{"net", "disk", "clocks", "hibernate", "reads", "front", "buffers", "sizes", "pd"}
}

// productionSets names the sets of knobs that take their production values together. They are drawn
// in this order, so add new ones at the end.
var productionSets = []string{
	"tick", "log", "drift", "leases", "call-timeout", "op-timeout", "buffers", "traffic", "pd",
	"snapshots", "sizes", "hibernate", "scheduling",
}

// Knobs are drawn small so that runs often reach limits. To test the production values as well, each
// set has them in one run of productionOdds, and all sets in one seed of productionEvery.
const productionOdds, productionEvery = 4, 10

// drawProduction returns the sets that have their production values in a run.
func drawProduction(cfg Config) []string {
	rng, all := cfg.rand(0x960d), cfg.Seed%productionEvery == productionEvery-1
	return slices.DeleteFunc(slices.Clone(productionSets), func(string) bool {
		return !cfg.drawsDefaults() || !all && rng.IntN(productionOdds) > 0
	})
}

// drawsDefaults reports whether the seed may select production values. It is false in the
// configurations of regression tests, whose runs must not change when a knob is added.
func (c Config) drawsDefaults() bool { return slices.Contains(c.Defaults, drawnValue) }

// A knobStream is a part of the knob table whose rows draw, in order, from one random stream. A row
// that is added at the end of a stream, or in a new one, does not change the other knobs of a seed.
type knobStream struct {
	id   uint64
	rows []row
}

// A row describes one knob.
type row struct {
	// group is one of KnobGroups, and set one of productionSets. Either can be empty.
	name, group, set string
	// apply draws the knob. It uses the simplest or the production value instead if requested.
	apply func(rng *rand.Rand, simplest, production bool)
	value func() any
}

// knob returns a row for the knob in *field, whose current value is its production value. The
// simplest value defaults to the production value, and is also the fallback of the draw.
func knob[T any](name, group, set string, field *T, d draw[T], simplest ...T) row {
	production, fallback := *field, append(simplest, *field)[0]
	apply := func(rng *rand.Rand, useSimplest, useProduction bool) {
		// Draw even if the value is discarded, so that the following rows are not affected.
		*field = d(rng, fallback)
		if useSimplest {
			*field = fallback
		} else if useProduction {
			*field = production
		}
	}
	return row{name, group, set, apply, func() any { return *field }}
}

// A draw returns a random value for a knob, or the fallback.
type draw[T any] func(rng *rand.Rand, fallback T) T

type integer interface{ int | uint64 | time.Duration }

// doubled draws least, doubled between 0 and n-1 times.
func doubled[T integer](least T, n int) draw[T] {
	return func(rng *rand.Rand, _ T) T { return least << rng.IntN(n) }
}

// between draws a number from least to most, inclusive.
func between(least, most int) draw[int] {
	return func(rng *rand.Rand, _ int) int { return least + rng.IntN(most-least+1) }
}

// multiple draws 1 to n times unit.
func multiple[T integer](unit T, n int) draw[T] {
	return func(rng *rand.Rand, _ T) T { return unit * T(1+rng.IntN(n)) }
}

// oneOf draws one of the values, each with the same probability.
func oneOf[T any](values ...T) draw[T] {
	return func(rng *rand.Rand, _ T) T { return values[rng.IntN(len(values))] }
}

// fixed returns v and consumes no random number.
func fixed[T any](v T) draw[T] { return func(*rand.Rand, T) T { return v } }

// oneIn uses d in one run of n.
func oneIn[T any](n int, d draw[T]) draw[T] {
	return func(rng *rand.Rand, fallback T) T { return when(rng.IntN(n) == 0, d)(rng, fallback) }
}

// when uses d if cond is true, and otherwise consumes no random number.
func when[T any](cond bool, d draw[T]) draw[T] {
	if cond {
		return d
	}
	return func(_ *rand.Rand, fallback T) T { return fallback }
}

// ifSet uses d if an earlier row has set its knob to a nonzero value.
func ifSet[K comparable, T any](earlier *K, d draw[T]) draw[T] {
	return func(rng *rand.Rand, fallback T) T { return when(*earlier != *new(K), d)(rng, fallback) }
}
