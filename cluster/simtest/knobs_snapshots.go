package simtest

import (
	"math/rand/v2"

	"ordeal/system/store"
)

// snapshotKnobs are chunk size (bytes), window (chunks) and rate (bytes a tick) of snapshots, how many a store sends
// and receives at a time, and after how many ticks a region's replicas are compared.
type snapshotKnobs struct {
	chunk, window, rate, sending, receiving int

	check int
	// late has snapshots made in the middle of turns; see late_snapshots.go.
	late bool
}

// drawSnapshots draws small chunks in half of the runs, so that even a small snapshot has many of them, and in half
// of the runs a rate so low that something happens while a snapshot is sent.
func drawSnapshots(seed uint64) snapshotKnobs {
	rng := rand.New(rand.NewPCG(seed, 0x54ea305))
	k := snapshotKnobs{chunk: 64 << rng.IntN(13), window: 1 << rng.IntN(4), rate: 8 << 20, sending: 1 + rng.IntN(8),
		receiving: 1 + rng.IntN(4)}
	if rng.IntN(2) == 0 {
		k.rate = 1 << 10 << rng.IntN(5)
	}
	if rng.IntN(2) == 0 {
		k.check = 8 << rng.IntN(5)
	}
	return k
}

// regionBytes is about what a region has in runs of a workload: the median, or more where regions differ much.
var regionBytes = map[string]int{"register": 100, "scan": 250, "batch": 500, "churn": 20_000}

const (
	// In one run of slowOdds the rate follows the size of regions: a snapshot takes slowTicksMin ticks or more, up to
	// more than twice as many as a leader waits for one that got lost.
	slowOdds     = 3
	slowTicksMin = 30
	slowTicks    = 50
)

// slowDown lets a snapshot take tens of ticks in some runs, however little the regions have. The chance is its own, so
// that other runs stay as they are.
func (k *snapshotKnobs) slowDown(cfg Config) {
	rng := rand.New(rand.NewPCG(cfg.draws(), 0x510b5))
	bytes := regionBytes[cfg.Workload]
	if rng.IntN(slowOdds) > 0 || bytes == 0 || cfg.Join > 0 || cfg.Regions > manyRegions {
		return
	}
	k.rate = max(1, bytes/(slowTicksMin+rng.IntN(slowTicks)))
	k.chunk = k.rate
}

// keepUp lets a snapshot of some MB end within the longest timeout of PD's operators, which is 1,280 ticks at least.
func (k *snapshotKnobs) keepUp() { k.rate, k.chunk = max(k.rate, 16<<10), max(k.chunk, 4<<10) }

func (k snapshotKnobs) configure(c *store.Config) {
	c.SnapshotChunkBytes, c.SnapshotWindow, c.SnapshotBytesPerTick = k.chunk, k.window, k.rate
	c.SnapshotsSendingMax, c.SnapshotsReceivingMax = k.sending, k.receiving
	c.ConsistencyCheckTicks = k.check
}
