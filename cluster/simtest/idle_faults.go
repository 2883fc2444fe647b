package simtest

import (
	"context"
	"math/rand/v2"
	"time"

	"ordeal/cluster"
	"ordeal/cluster/invariants"
	"ordeal/nemesis"
	"ordeal/system/kvclient"
	"ordeal/world"
)

// The workload keeps most regions awake, and its faults end before the liveness limits have passed.
// Runs therefore continue with single races and long outages on the healed cluster. The faults come
// from the generator, as all others do, and the invariants check the outcome.

const (
	// racesPerRun is the number of races. The cluster must become quiescent after each.
	racesPerRun = 4
	// raceDuration bounds the schedule of one race.
	raceDuration = 5 * time.Second
	// raceRegionsMax bounds the index of a race's region. Indexes wrap around.
	raceRegionsMax = 64
	// One in raceUnloadedOdds races has no clients, so that its region can hibernate at any point.
	raceUnloadedOdds = 2
	// raceReadPause is the time between the reads during a race. It is short enough that a read
	// arrives during most slow syncs.
	raceReadPause = 25 * ms
	// raceWritePause is the time between the writes.
	raceWritePause = 50 * ms
	// raceShortLogPause replaces raceWritePause if logs are short. A store that is absent during the
	// race then learns of its outcome from a snapshot.
	raceShortLogPause = 5 * ms
)

const (
	// outageElections is the length of the outage phase in election timeouts. Its longest outage
	// then exceeds the limits of all liveness invariants.
	outageElections = 3*invariants.LeaderlessMax + 6
	// outageBursts is the number of regions whose logs are made to exceed their limit.
	outageBursts = 2
)

// shortLogEntries is the largest limit of a Raft log that these phases exceed on purpose. A higher
// one would take too many writes.
const shortLogEntries = 32

// idleFaults runs the phases that inject generated faults into the healed cluster.
type idleFaults struct {
	script
	// pd repairs PD's membership after the faults.
	pd *pdChecks
}

// race is a schedule that interrupts an operation on one region.
type race struct {
	// region is an index into the list of regions, modulo its length.
	region uint64
	// unloaded is set if no client uses the region.
	unloaded bool
	// faults includes the operation.
	faults nemesis.Schedule
}

// families returns the fault families that the run has enabled.
func (f *idleFaults) families() []nemesis.Family {
	families, _ := nemesis.ParseFamilies(f.Nemesis) // Decode has reported the error
	return families
}

// generateRaces returns the run's races. It returns none if its families have no operations.
func (f *idleFaults) generateRaces(rng *rand.Rand) (races []race) {
	for range racesPerRun {
		region := rng.Uint64N(raceRegionsMax)
		faults := nemesis.GenerateRace(rng, f.families(), region, raceDuration, f.cfg.Stores, *f.FaultOptions)
		unloaded := rng.IntN(raceUnloadedOdds) == 0
		if len(faults) > 0 {
			races = append(races, race{region: region, unloaded: unloaded, faults: faults})
		}
	}
	return races
}

// raceFaults returns the faults of all races, for -dry-run. Each race starts at time 0.
func (f *idleFaults) raceFaults(rng *rand.Rand) (all nemesis.Schedule) {
	for _, r := range f.generateRaces(rng) {
		all = append(all, r.faults...)
	}
	return all
}

// runRaces runs the races one after another.
func (f *idleFaults) runRaces(rng *rand.Rand) {
	for _, r := range f.generateRaces(rng) {
		f.untilViolated(func() { f.inject(r.faults, raceDuration, f.raceClients(r)) })
	}
}

// raceClients returns a reader and a writer for the region of a race, unless it is unloaded.
func (f *idleFaults) raceClients(r race) []idleClient {
	regions := f.cluster.Regions()
	if r.unloaded || len(regions) == 0 {
		return nil
	}
	key := f.cluster.FirstKey(regions[r.region%uint64(len(regions))])
	read := func(p world.Proc, stopped func() bool) {
		kv := f.cluster.KV(p, kvclient.Leader)
		for !stopped() {
			_, _ = kv.Get(context.Background(), key)
			p.Sleep(raceReadPause)
		}
	}

	pause := raceWritePause
	if f.knobs.Store.LogEntriesMax <= shortLogEntries {
		pause = raceShortLogPause
	}
	write := func(p world.Proc, stopped func() bool) { f.writeUntil(p, stopped, key, 0 /* burst */, pause) }
	return []idleClient{read, write}
}

// outageFaults returns the schedule of the outage phase, which may be empty.
func (f *idleFaults) outageFaults(rng *rand.Rand) nemesis.Schedule {
	return nemesis.GenerateOutages(rng, f.families(), f.knobs.Elections(outageElections), f.cfg.Stores, *f.FaultOptions)
}

// runOutages makes a node absent twice, and writes to some regions during the second outage.
func (f *idleFaults) runOutages(rng *rand.Rand) {
	faults := f.outageFaults(rng)
	if len(faults) == 0 {
		f.skip("the requested faults include no outage")
		return
	}
	if f.knobs.Store.HibernateTicks > 0 {
		f.awaitHibernation()
	}

	length := f.knobs.Elections(outageElections)
	logEntries := int(f.knobs.Store.LogEntriesMax)
	var writers []idleClient
	for i, region := range f.oneRegionPerLeader() {
		burst := 0
		if i < outageBursts && logEntries <= shortLogEntries {
			burst = invariants.LongLogFactor * logEntries
		}
		key := f.cluster.FirstKey(region)
		writers = append(writers, func(p world.Proc, stopped func() bool) {
			// The regions must still hibernate when the long outage begins, after a third of the phase.
			p.Sleep(length/3 + f.knobs.WakeUpMax())
			f.writeUntil(p, stopped, key, burst, f.knobs.Elections(1))
		})
	}
	f.inject(faults, length, writers)
}

// oneRegionPerLeader returns the first region that each store leads, in key order.
func (f *idleFaults) oneRegionPerLeader() (regions []nemesis.Region) {
	seen := map[world.NodeID]bool{}
	for _, r := range f.cluster.Regions() {
		if !seen[r.Leader] {
			seen[r.Leader] = true
			regions = append(regions, r)
		}
	}
	return regions
}

// An idleClient sends requests until stopped returns true. It ignores errors: a request may fail
// during faults, and the invariants know when it must not.
type idleClient func(p world.Proc, stopped func() bool)

// writeUntil writes a key until stopped returns true. It pauses after each write, except after the
// first burst writes.
func (f *idleFaults) writeUntil(p world.Proc, stopped func() bool, key string, burst int, pause time.Duration) {
	kv := f.cluster.KV(p, kvclient.Leader)
	for i := 0; !stopped(); i++ {
		_ = kv.Put(context.Background(), key, uniqueValue(p))
		if i >= burst {
			p.Sleep(pause)
		}
	}
}

// inject executes a schedule while the clients run, and waits until the cluster is quiescent again.
// The faults of these schedules leave nothing behind when they end, except in PD's membership.
func (f *idleFaults) inject(faults nemesis.Schedule, length time.Duration, clients []idleClient) {
	// A delayed message can keep a follower from noticing that its leader is gone.
	limits := &f.observer.inv.Limits
	limits.WakeUp = max(limits.WakeUp, f.knobs.WakeUpMax()+faults.MessageDelayMax())
	ended := false
	wait := f.spawn(cluster.ProbeNode, "idle-client", len(clients), func(p world.Proc, i int) {
		clients[i](p, func() bool { return ended })
	})
	cut := f.InjectLateFaults(faults, length, f.hasViolation)
	ended = true
	if cut {
		return
	}

	if f.cluster.NeedsPDRepair() {
		f.pd.completePD()
	}
	wait(drainTimeout)
	f.settle(checkSettles, "after faults on the idle cluster")
}
