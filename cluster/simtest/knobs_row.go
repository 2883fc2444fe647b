package simtest

import (
	"math/rand/v2"
	"slices"
	"time"
)

// KnobGroups returns, in order, the knob groups that Config.Defaults can set to their simplest
// values. A failure is easier to understand once irrelevant conditions, such as an unreliable
// network, are removed.
func KnobGroups() []string {
	return []string{"net", "disk", "clocks", "hibernate", "reads", "front", "buffers", "sizes", "pd"}
}

// productionSets names the sets of knobs that take their production values together. They are
// sampled in this order, so add new ones at the end.
var productionSets = []string{
	"tick", "log", "drift", "leases", "call-timeout", "op-timeout", "buffers", "traffic", "pd",
	"snapshots", "sizes", "hibernate", "scheduling",
}

// Generated knob values are small, so that runs often reach limits. The production values must be
// tested as well. Each set of knobs therefore takes its production values with probability
// 1/productionOdds. In addition, all sets take them for one seed in every productionEvery seeds.
const productionOdds, productionEvery = 4, 10

// pickProductionSets returns the sets that have their production values in a run.
func pickProductionSets(cfg Config) []string {
	rng, all := cfg.rand(0x960d), cfg.Seed%productionEvery == productionEvery-1
	return slices.DeleteFunc(slices.Clone(productionSets), func(string) bool {
		return !cfg.allowsProductionValues() || !all && rng.IntN(productionOdds) > 0
	})
}

// allowsProductionValues reports whether the seed may select production values. It is false in the
// configurations of regression tests, whose runs must not change when a knob is added.
func (c Config) allowsProductionValues() bool { return slices.Contains(c.Defaults, randomValue) }

// A knobStream is a part of the knob table whose rows consume one random stream in order. Adding a
// row at the end of a stream, or in a new stream, does not change the other knobs of a seed.
type knobStream struct {
	id   uint64
	rows []row
}

// A row describes one knob.
type row struct {
	// The group field is one of KnobGroups, and the set field is one of productionSets. Either can
	// be empty.
	name, group, set string
	// apply generates the knob's value. It uses the simplest or the production value instead if
	// requested.
	apply func(rng *rand.Rand, simplest, production bool)
	value func() any
}

// knob returns a row for the knob that is stored in *field. The current value of *field is taken as
// the knob's production value. The simplest value defaults to the production value, and is also the
// generator's fallback.
func knob[T any](name, group, set string, field *T, d generator[T], simplest ...T) row {
	production, fallback := *field, append(simplest, *field)[0]
	apply := func(rng *rand.Rand, useSimplest, useProduction bool) {
		// Generate a value even if it is discarded, so that the following rows are not affected.
		*field = d(rng, fallback)
		if useSimplest {
			*field = fallback
		} else if useProduction {
			*field = production
		}
	}
	return row{name, group, set, apply, func() any { return *field }}
}

// A generator returns either a random value for a knob or the fallback value.
type generator[T any] func(rng *rand.Rand, fallback T) T

type integer interface{ int | uint64 | time.Duration }

// doubled returns a generator that doubles the given value i times, for a random i in [0, n).
func doubled[T integer](least T, n int) generator[T] {
	return func(rng *rand.Rand, _ T) T { return least << rng.IntN(n) }
}

// between returns a generator of numbers between the two arguments, inclusive.
func between(least, most int) generator[int] {
	return func(rng *rand.Rand, _ int) int { return least + rng.IntN(most-least+1) }
}

// multiple returns a generator that multiplies the unit by a random number from 1 to n.
func multiple[T integer](unit T, n int) generator[T] {
	return func(rng *rand.Rand, _ T) T { return unit * T(1+rng.IntN(n)) }
}

// oneOf returns a generator that picks one of the values uniformly.
func oneOf[T any](values ...T) generator[T] {
	return func(rng *rand.Rand, _ T) T { return values[rng.IntN(len(values))] }
}

// fixed returns a generator that yields v without consuming a random number.
func fixed[T any](v T) generator[T] { return func(*rand.Rand, T) T { return v } }

// oneIn returns a generator that uses d with probability 1/n.
func oneIn[T any](n int, d generator[T]) generator[T] {
	return func(rng *rand.Rand, fallback T) T { return when(rng.IntN(n) == 0, d)(rng, fallback) }
}

// when returns d if cond is true, and otherwise a generator that yields the fallback without
// consuming a random number.
func when[T any](cond bool, d generator[T]) generator[T] {
	if cond {
		return d
	}
	return func(_ *rand.Rand, fallback T) T { return fallback }
}

// ifSet returns a generator that uses d if an earlier row has set its knob to a nonzero value.
func ifSet[K comparable, T any](earlier *K, d generator[T]) generator[T] {
	return func(rng *rand.Rand, fallback T) T { return when(*earlier != *new(K), d)(rng, fallback) }
}
