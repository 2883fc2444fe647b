package steps

import (
	"context"
	"time"

	"ordeal/internal/phrase"
	"ordeal/internal/xrand"
	"ordeal/nemesis"
	"ordeal/system/kvclient"
	"ordeal/world"
)

const (
	// raceDuration bounds the schedule of one race.
	raceDuration = 5 * time.Second
	// raceRegionsMax bounds the index of a race's region. Indexes wrap around.
	raceRegionsMax = 64
	// One in raceUnloadedOdds races has no clients, so that its region can hibernate at any point.
	raceUnloadedOdds = 2
	// raceReadPause is the time between the reads during a race. It is short enough that a read
	// arrives during most slow syncs.
	raceReadPause = 25 * time.Millisecond
	// raceWritePause is the time between the writes.
	raceWritePause = 50 * time.Millisecond
	// raceShortLogPause replaces raceWritePause if logs are short. A store that is absent during the
	// race then learns of its outcome from a snapshot.
	raceShortLogPause = 5 * time.Millisecond
)

// race holds the choices of a race other than its faults.
type race struct {
	// region is an index into the list of regions, modulo its length.
	region uint64
	// unloaded is set if no client uses the region.
	unloaded bool
}

// raceOf returns the choices of a step.
func raceOf(step nemesis.Step) race {
	rng := step.Rand(0)
	return race{region: rng.Uint64N(raceRegionsMax), unloaded: xrand.OneIn(rng, raceUnloadedOdds)}
}

// raceFaults returns an operation on one region, and the faults that interrupt it. It returns none if
// the families have no operations.
func raceFaults(r *Set, step nemesis.Step, families []nemesis.Family) nemesis.Schedule {
	return nemesis.GenerateRace(step.Rand(1), families, raceOf(step).region, raceDuration, r.Config.Stores, r.FaultOptions)
}

// runRace runs the race of the current step.
func (f *idleFaults) runRace() {
	if f.hasEntries() {
		f.inject(raceDuration, f.raceClients(raceOf(f.Step.Step)))
	}
}

// raceClients returns a reader and a writer for the region of a race, unless it is unloaded.
func (f *idleFaults) raceClients(r race) []idleClient {
	regions := f.Cluster.Regions()
	if r.unloaded || len(regions) == 0 {
		return nil
	}
	g := regions[r.region%uint64(len(regions))]
	key := f.Cluster.FirstKey(g)
	f.Note("starts to read and write the key %q of %s", phrase.Key(key), phrase.Region(g.ID))
	read := func(p world.Proc, stopped func() bool) {
		kv := f.Cluster.KV(p, kvclient.Leader)
		for !stopped() {
			_, _ = kv.Get(context.Background(), key)
			p.Sleep(raceReadPause)
		}
	}

	pause := raceWritePause
	if f.Knobs.Store.LogEntriesMax <= shortLogEntries {
		pause = raceShortLogPause
	}
	write := func(p world.Proc, stopped func() bool) { f.writeUntil(p, stopped, key, 0 /* burst */, pause) }
	return []idleClient{read, write}
}
