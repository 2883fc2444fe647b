package knobs

import (
	"math/rand/v2"
	"slices"
	"time"
)

// If the simulator told a node more than a deployment does, all runs could pass while real nodes
// lack a safeguard. Every knob is therefore a setting of the daemon, and each difference between a
// real and a simulated node needs a reason; see reachable_test.go and daemon_test.go.

const (
	ms = time.Millisecond
	// TickMin is the shortest tick interval of stores. An election takes 10 to 20 ticks.
	TickMin = 15 * ms
	// TickMax is the longest tick interval.
	TickMax = 100 * ms
)

// regionBytes is the typical size of a region for each workload.
var regionBytes = map[string]int{"register": 100, "scan": 250, "batch": 500, "churn": 20_000}

// coin generates true or false with equal probability.
var coin = oneOf(true, false)

// table returns all knobs. Rows are applied in order, so a generator can depend on the final value
// of an earlier row. Reordering the rows of a stream changes the run of every seed.
//
// For example, the row
//
//	{
//		name:  "buffers.ops",
//		group: "buffers",
//		set:   "buffers",
//		knob:  newKnob(&s.OpsPerEntryMax, maybe(3, doubled(1, 4))),
//	}
//
// limits an entry to 1, 2, 4 or 8 operations in a third of the runs that generate it, and keeps the
// production value in the others. The rows are in the files rows_*.go.
func (k *Knobs) table(cfg Params) []knobStream {
	return slices.Concat(
		k.generalStreams(cfg),
		k.clientStreams(cfg),
		k.snapshotStreams(cfg),
		k.sizeStreams(cfg),
		k.bufferStreams(),
		k.hibernationStreams(),
		k.pdStreams(),
		k.schedulingStreams(cfg),
		k.mergeStreams(cfg),
		k.backgroundStreams(cfg),
		k.realSizeStreams(cfg),
	)
}

// Groups returns, in order, the knob groups that Params.Defaults can set to their simplest
// values. A failure is easier to understand once irrelevant conditions, such as a slow
// disk, are removed.
func Groups() []string {
	return []string{"net", "disk", "clocks", "hibernate", "reads", "rpc", "buffers", "sizes", "pd"}
}

// Random is the element of Params.Defaults that lets the seed select production values.
const Random = "random"

// productionSets names the sets of knobs that take their production values together. They are
// sampled in this order, so add new ones at the end.
var productionSets = []string{
	"tick", "log", "drift", "leases", "call-timeout", "op-timeout", "buffers", "traffic", "pd",
	"snapshots", "sizes", "hibernate", "scheduling",
}

// Generated knob values are small, so that runs often reach limits. The production values must be
// tested as well.
const (
	// Each set of knobs takes its production values with probability 1/ProductionOdds.
	ProductionOdds = 4
	// All sets take their production values for one seed in every ProductionEvery seeds.
	ProductionEvery = 10
)

// productionStream is the random stream that selects the production sets.
const productionStream = 0x960d

// pickProductionSets returns the sets that have their production values in a run.
func pickProductionSets(cfg Params) (picked []string) {
	if cfg.IsRealSize() || cfg.isProductionSeed() {
		return slices.Clone(productionSets)
	}
	if !cfg.AllowsProductionValues() {
		return nil
	}
	rng := cfg.Rand(productionStream)
	for _, set := range productionSets {
		if rng.IntN(ProductionOdds) == 0 {
			picked = append(picked, set)
		}
	}
	return picked
}

// isProductionSeed reports whether the seed gives all sets their production values.
func (p Params) isProductionSeed() bool {
	return p.AllowsProductionValues() && p.Seed%ProductionEvery == ProductionEvery-1
}

// AllowsProductionValues reports whether the seed may select production values. It is false in the
// configurations of tests with a fixed schedule, whose runs must not change when a knob is added.
func (p Params) AllowsProductionValues() bool { return slices.Contains(p.Defaults, Random) }

// A knobStream is a part of the knob table whose rows consume one random stream in order. Adding a
// row at the end of a stream, or in a new stream, does not change the other knobs of a seed.
type knobStream struct {
	// id is the argument of Params.Rand.
	id uint64
	// rows are applied in this order.
	rows []row
}

// A row describes one knob.
type row struct {
	// name is the knob's name in the output of -dry-run.
	name string
	// group is one of Groups, or "" if the knob has no simplest value to offer.
	group string
	// set is one of productionSets, or "" if the knob is always generated.
	set string
	// knob holds the field and the generator; see newKnob.
	knob
}

// knob is a typedKnob of any type.
type knob interface {
	// apply generates the knob's value. It uses the simplest or the production value instead if
	// requested.
	apply(rng *rand.Rand, useSimplest, useProduction bool)
	// value returns the knob's current value.
	value() any
	// setValue replaces it with a value of the same type.
	setValue(v any)
}

// typedKnob is a knob whose values have the type T.
type typedKnob[T any] struct {
	// field holds the knob's current value.
	field *T
	// generate samples a value.
	generate generator[T]
	// production is the value that the daemon uses by default.
	production T
	// simplest is the value for Params.Defaults. It is also the generator's fallback.
	simplest T
}

// newKnob returns the knob that is stored in *field. The current value of *field is taken as both
// its production value and its simplest value.
func newKnob[T any](field *T, generate generator[T]) typedKnob[T] {
	return typedKnob[T]{field: field, generate: generate, production: *field, simplest: *field}
}

// withSimplest returns the knob with a simplest value that may differ from its production value.
func (k typedKnob[T]) withSimplest(v T) typedKnob[T] {
	k.simplest = v
	return k
}

func (k typedKnob[T]) apply(rng *rand.Rand, useSimplest, useProduction bool) {
	// Generate a value even if it is discarded, so that the following rows are not affected.
	*k.field = k.generate(rng, k.simplest)
	if useSimplest {
		*k.field = k.simplest
	} else if useProduction {
		*k.field = k.production
	}
}

func (k typedKnob[T]) value() any { return *k.field }

func (k typedKnob[T]) setValue(v any) { *k.field = v.(T) }
