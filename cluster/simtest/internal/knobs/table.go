package knobs

import (
	"math/rand/v2"
	"slices"
	"time"

	"ordeal/cluster/internal/simrpc"
	"ordeal/internal/xrand"
	"ordeal/pd"
	"ordeal/system/kvclient"
	"ordeal/world/sim"
)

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

// A generator returns either a random value for a knob or the fallback value.
type generator[T any] func(rng *rand.Rand, fallback T) T

// integer lists the types of numeric knobs.
type integer interface{ int | uint64 | time.Duration }

// doubled returns a generator that doubles the given value i times, for a random i in [0, n).
// For example, doubled(16, 3) yields 16, 32 or 64.
func doubled[T integer](base T, n int) generator[T] {
	return func(rng *rand.Rand, _ T) T { return base << xrand.Between(rng, 0, n-1) }
}

// between returns a generator of numbers between the two arguments, inclusive.
func between(low, high int) generator[int] {
	return func(rng *rand.Rand, _ int) int { return xrand.Between(rng, low, high) }
}

// multiple returns a generator that multiplies the unit by a random number from 1 to n.
func multiple[T integer](unit T, n int) generator[T] {
	return func(rng *rand.Rand, _ T) T { return unit * T(xrand.Between(rng, 1, n)) }
}

// oneOf returns a generator that picks one of the values uniformly.
func oneOf[T any](values ...T) generator[T] {
	return func(rng *rand.Rand, _ T) T { return values[rng.IntN(len(values))] }
}

// fixed returns a generator that yields v without consuming a random number.
func fixed[T any](v T) generator[T] { return func(*rand.Rand, T) T { return v } }

// maybe returns a generator that uses d with probability 1/n.
// Otherwise it yields the fallback.
func maybe[T any](n int, d generator[T]) generator[T] {
	return func(rng *rand.Rand, fallback T) T {
		if !xrand.OneIn(rng, n) {
			return fallback
		}
		return d(rng, fallback)
	}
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
// It takes a pointer, because the table is built before any row is applied.
func ifSet[K comparable, T any](earlier *K, d generator[T]) generator[T] {
	return func(rng *rand.Rand, fallback T) T {
		var zero K
		if *earlier == zero {
			return fallback
		}
		return d(rng, fallback)
	}
}

// The generators below serve a single knob. The order in which each one consumes
// random numbers is part of the run of every seed.

// randomBurst enables bursts in seven of eight runs.
func randomBurst(rng *rand.Rand, _ bool) bool { return rng.IntN(8) > 0 }

// randomMerging returns merge settings that the regions of a churn run reach.
func randomMerging(rng *rand.Rand, _ pd.Merging) pd.Merging {
	return pd.Merging{
		RegionBytesMax: 1 << 10 << rng.IntN(3),
		RegionKeysMax:  8 << rng.IntN(4),
		SplitInterval:  250 * ms << rng.IntN(4),
		LoadMax:        64 << rng.IntN(6),
	}
}

// randomSlowDisk returns a disk whose syncs take up to 1 to 20 ms, and occasionally stall.
func randomSlowDisk(rng *rand.Rand, d sim.DiskConfig) sim.DiskConfig {
	d.SyncMax = ms * xrand.Between[time.Duration](rng, 1, 20)
	d.Stall = xrand.Fraction(rng) * 0.01
	return d
}

// randomTick returns one of the bounds of the tick interval, or a log-uniform interval between
// them.
func randomTick(rng *rand.Rand, _ time.Duration) time.Duration {
	return xrand.LogBetween(rng, TickMin, TickMax)
}

// randomOpTimeout returns a short timeout in half of the runs.
func randomOpTimeout(rng *rand.Rand, usual time.Duration) time.Duration {
	if rng.IntN(2) == 0 {
		return usual
	}
	return 100 * ms << rng.IntN(5)
}

// randomReadFrom lets no client, every client, or a random half of the clients read from any
// replica.
func randomReadFrom(rng *rand.Rand, leaders []kvclient.ReadFrom) []kvclient.ReadFrom {
	from := slices.Clone(leaders)
	const (
		noClient = iota
		everyClient
		halfOfClients
		modes
	)
	mode := rng.IntN(modes)
	for i := range from {
		if mode == everyClient || (mode == halfOfClients && rng.IntN(2) == 0) {
			from[i] = kvclient.AnyReplica
		}
	}
	return from
}

// randomStreamFaults returns faults that both break and delay streams.
func randomStreamFaults(rng *rand.Rand, _ simrpc.Faults) simrpc.Faults {
	return simrpc.Faults{
		BreakEvery: 40 << rng.IntN(4),
		SlowEvery:  50 << rng.IntN(4),
		SlowMax:    4 * ms << rng.IntN(7),
	}
}

// randomHighID returns an ID just below 2^16 or 2^32, so that an early split gets the last ID
// before a carry.
func randomHighID(rng *rand.Rand, _ uint64) uint64 {
	bits := 16 * (1 + rng.IntN(2))
	// The distance is 0 in more than half of the runs.
	distance := rng.IntN(2) * rng.IntN(64)
	return 1<<bits - 1 - uint64(distance)
}

// randomPause returns a pause that is long enough for all regions to hibernate.
func (k *Knobs) randomPause(rng *rand.Rand, _ time.Duration) time.Duration {
	extra := xrand.Between(rng, 0, 2*k.Store.ElectionTicks-1)
	return k.Ticks(k.Store.HibernateTicks + 2*k.Store.HeartbeatTicks + extra)
}

// randomPauseInterval returns an interval that leaves the clients at least as much time to work as
// to pause.
func (k *Knobs) randomPauseInterval(rng *rand.Rand, _ time.Duration) time.Duration {
	return 2*k.Traffic.PauseFor + xrand.Between[time.Duration](rng, 100, 999)*ms
}
