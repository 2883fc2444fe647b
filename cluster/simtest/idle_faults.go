package simtest

import (
	"context"
	"time"

	"ordeal/cluster"
	"ordeal/cluster/invariants"
	"ordeal/internal/phrase"
	"ordeal/internal/xrand"
	"ordeal/nemesis"
	"ordeal/system/kvclient"
	"ordeal/world"
)

// The workload keeps most regions awake, and its faults end before the liveness limits have passed.
// Runs therefore continue with single races and long outages on the healed cluster. The faults come
// from the generator, as all others do, and the invariants check the outcome.

const (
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
	// outageElections is the length of the step outages in election timeouts. Its longest outage
	// then exceeds the limits of all liveness invariants.
	outageElections = 3*invariants.LeaderlessMax + 6
	// outageBursts is the number of regions whose logs are made to exceed their limit.
	outageBursts = 2
)

// shortLogEntries is the largest limit of a Raft log that steps exceed on purpose. A higher
// one would take too many writes.
const shortLogEntries = 32

// idleFaults runs the steps that inject generated faults into the healed cluster.
type idleFaults struct {
	script
	// pd repairs PD's membership after the faults.
	pd *pdChecks
}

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
func raceFaults(r *run, step nemesis.Step, families []nemesis.Family) nemesis.Schedule {
	return nemesis.GenerateRace(step.Rand(1), families, raceOf(step).region, raceDuration, r.cfg.Stores, r.faultOptions)
}

// runRace runs the race of the current step.
func (f *idleFaults) runRace() {
	if f.hasEntries() {
		f.inject(raceDuration, f.raceClients(raceOf(f.step.Step)))
	}
}

// hasEntries reports whether the current step has faults, and otherwise marks it as inapplicable.
func (f *idleFaults) hasEntries() bool {
	if len(f.step.Schedule) == 0 {
		f.skip("the plan lists no faults below the step's line")
	}
	return len(f.step.Schedule) > 0
}

// raceClients returns a reader and a writer for the region of a race, unless it is unloaded.
func (f *idleFaults) raceClients(r race) []idleClient {
	regions := f.cluster.Regions()
	if r.unloaded || len(regions) == 0 {
		return nil
	}
	g := regions[r.region%uint64(len(regions))]
	key := f.cluster.FirstKey(g)
	f.note("starts to read and write the key %q of %s", phrase.Key(key), phrase.Region(g.ID))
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

// outageFaults returns two outages of one node, or none if the families cannot make a node absent.
func outageFaults(r *run, step nemesis.Step, families []nemesis.Family) nemesis.Schedule {
	length := r.knobs.Elections(outageElections)
	return nemesis.GenerateOutages(step.Rand(0), families, length, r.cfg.Stores, r.faultOptions)
}

// runOutages makes a node absent twice, and writes to some regions during the second outage.
func (f *idleFaults) runOutages() {
	if !f.hasEntries() {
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
			// The regions must still hibernate when the long outage begins, after a third of the step.
			p.Sleep(length/3 + f.knobs.WakeUpMax())
			f.note("makes %s of the key %q in %s, and then one per election timeout",
				nemesis.Plural(uint64(burst+1), "write"), phrase.Key(key), phrase.Region(region.ID))
			f.writeUntil(p, stopped, key, burst, f.knobs.Elections(1))
		})
	}
	f.inject(length, writers)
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

// inject executes the current step's schedule while the clients run, and waits until the cluster is
// quiescent again. Generated faults leave nothing behind when they end, except in PD's membership.
func (f *idleFaults) inject(length time.Duration, clients []idleClient) {
	// A delayed message can keep a follower from noticing that its leader is gone.
	limits := &f.observer.inv.Limits
	limits.WakeUp = max(limits.WakeUp, f.knobs.WakeUpMax()+f.step.Schedule.MessageDelayMax())
	ended := false
	wait := f.spawn(cluster.ProbeNode, "idle-client", len(clients), func(p world.Proc, i int) {
		clients[i](p, func() bool { return ended })
	})
	cut := f.handle.InjectFaults(f.step.StepRun, length)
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
