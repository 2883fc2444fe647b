package knobs

import (
	"math/rand/v2"
	"slices"
	"time"

	"ordeal/cluster/simtest/internal/simrpc"
	"ordeal/internal/xrand"
	"ordeal/pd"
	"ordeal/system/kvclient"
	"ordeal/world/sim"
)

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

// randomMerging returns merge settings that the regions of a short run reach.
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
