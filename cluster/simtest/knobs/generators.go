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

// This file holds the generators that serve a single knob. The order in which each one consumes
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
