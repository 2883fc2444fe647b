package simtest

import (
	"math/rand/v2"
	"slices"
	"time"

	"ordeal/cluster"
)

// Knobs are drawn small, so that limits are reached often. That must not hide what a cluster does with the settings that
// operators get: each knob has its default in one run of productionOdds, and all have in one seed of productionEvery.
const productionOdds, productionEvery = 4, 10

// productionBegan is a date of our time, since 1970.
const productionBegan = 56 * 365 * 24 * time.Hour

// production decides which knobs keep their defaults. Its zero value keeps none.
type production struct {
	rng *rand.Rand
	all bool
}

func drawProduction(cfg Config) production {
	if !slices.Contains(cfg.Defaults, drawnValue) {
		return production{}
	}
	return production{rand.New(rand.NewPCG(cfg.draws(), 0x960d)), cfg.Seed%productionEvery == productionEvery-1}
}

// keeps says whether the next knob keeps its default.
func (p production) keeps() bool { return p.all || p.rng != nil && p.rng.IntN(productionOdds) == 0 }

// keep sets a knob to its default, if that is drawn.
func keep[T any](p production, knob *T, def T) {
	if p.keeps() {
		*knob = def
	}
}

// useProduction sets knobs to their defaults, but those of hibernation and of PD's schedulers, which depend on these.
func (k *knobs) useProduction(p production) {
	def := cluster.DefaultConfig()
	s := def.Store
	keep(p, &k.tick, s.TickInterval)
	keep(p, &k.logEntries, s.LogEntriesMax)
	keep(p, &k.drift, s.ClockDrift)
	keep(p, &k.leases, true) // as `ordeal store` sets it
	keep(p, &k.callTimeout, time.Second)
	keep(p, &k.opTimeout, 0)
	keep(p, &k.buffers, defaultBuffers())
	keep(p, &k.trafficInterval, s.TrafficInterval)
	keep(p, &k.pdGroup, pdGroupKnobs{members: pdMembers, tick: def.PD.Tick, logEntries: def.PD.LogEntriesMax})
	keep(p, &k.snapshots, snapshotKnobs{
		chunk: s.SnapshotChunkBytes, window: s.SnapshotWindow, rate: s.SnapshotBytesPerTick, sending: s.SnapshotsSendingMax,
		receiving: s.SnapshotsReceivingMax, check: s.ConsistencyCheckTicks,
	})
	if p.rng != nil {
		k.began = productionBegan // as `ordeal pd` sets it
	}
	if p.keeps() {
		// Without a bound stores would not measure regions at all.
		k.sizes, k.splitBytes = defaultSizes(), s.RegionSplitBytes
		k.sizes.splitKeys, k.sizes.measure = s.RegionSplitKeys, true
	}
}
