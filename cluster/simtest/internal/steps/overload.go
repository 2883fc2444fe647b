package steps

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"ordeal/cluster"
	"ordeal/cluster/simtest/internal/checks"
	"ordeal/cluster/simtest/internal/knobs"
	"ordeal/cluster/simtest/internal/state"
	"ordeal/cluster/simtest/invariants"
	clustersim "ordeal/cluster/simtest/sim"
	"ordeal/harness"
	"ordeal/internal/kv/diskhealth"
	"ordeal/internal/xrand"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
	"ordeal/pd"
	"ordeal/pd/core"
	"ordeal/system/kvclient"
	"ordeal/world"
)

// A store with thousands of regions relies on their hibernation: its processor cannot keep them all
// awake. Once they are awake, their messages are late, which causes timeouts, which keep them
// awake. Such an overload can outlast its cause forever.
//
// The step overload puts a small cluster in the same position, by scaling the cost of work to the
// number of replicas. It then starves the stores for a while, and may restart one and wake all
// regions. Afterward the stores are as slow as at the start, and must return to hibernation.

var checkOverloadEnds = state.LivenessCheck("overload does not end",
	"Idle stores that are too slow to keep all their regions awake hibernate again after a disturbance.")

const (
	// throttleVariant is the variant of the fault that makes work take time.
	throttleVariant = "pause/throttle"
	// overloadRegionsMin is the initial number of regions from which a run may have the step.
	overloadRegionsMin = 20
	// The busiest store must have replicasPerStoreMin replicas for each store in the cluster. With
	// fewer, its liveness messages alone would take much of its time.
	replicasPerStoreMin = 2
	// overloadPercent is the share of its time that the busiest store would need to keep all its
	// replicas awake.
	overloadPercent = 150
	// A starved store is starvationFactor times slower still, for up to starvationElectionsMax
	// election timeouts.
	starvationFactor       = 10
	starvationElectionsMax = 10
	// pacerPasses bounds the turns in its store's pacer that a replica needs until it hibernates.
	pacerPasses = 3
	// slowVerdictElections bounds the time for which a healed disk counts as slow, in election
	// timeouts. It covers the window of the measurement, the probation after a relapse, and the
	// reports to PD.
	slowVerdictElections = 3 * diskhealth.WindowPeriods
)

// The numbers of the step's actions.
const (
	actionStarve = iota + 1
	actionRestart
	actionReadAll
)

// runOverload performs the step overload.
func (r *Set) runOverload(*harness.StepRun) {
	if !r.Poll(r.Knobs.Elections(quiescenceElections), r.Knobs.Elections(1), r.Hibernation.MostHibernate) {
		r.Skip("the regions do not hibernate even without an overload")
		return
	}
	replicas := r.replicasOfBusiestStore()
	if replicas < replicasPerStoreMin*len(r.Cluster.Stores()) {
		r.Skip("the stores have too few replicas for an overload")
		return
	}
	work := float64(replicas) * clustersim.AwakeWork(r.Config.Replicas, r.Knobs.Store.HeartbeatTicks)
	slow := catalog.Throttle{
		Nodes: fault.Selector{Kind: fault.SelectAll},
		Cost:  time.Duration(float64(r.Knobs.Ticks(1)) * overloadPercent / 100 / work),
	}

	r.Inject(slow)
	if sc, rng, occurs := r.Choose(actionStarve, state.Certain); occurs {
		starve(sc, rng, slow)
	}
	if sc, rng, occurs := r.Choose(actionRestart, 2 /* odds */); occurs && sc.Allows("kill/store") {
		sc.PowerCycle(xrand.Pick(rng, r.Cluster.Stores()...))
		sc.Advance(r.Knobs.Elections(invariants.LeaderlessMax))
	}
	if sc, _, occurs := r.Choose(actionReadAll, 2 /* odds */); occurs {
		readAllRegions(sc)
	}
	r.awaitEndOfOverload(replicas)
	r.Heal()
	r.Settle(checks.Settles, "after an overload")
}

// replicasOfBusiestStore returns the largest number of replicas on one store.
func (r *Set) replicasOfBusiestStore() (most int) {
	counts := map[world.NodeID]int{}
	for _, p := range r.Cluster.Peers(nil) {
		counts[p.Store]++
		most = max(most, counts[p.Store])
	}
	return most
}

// starve makes one store or all of them much slower for a while. slow is the fault that is in force
// before and afterward.
func starve(sc state.Script, rng *rand.Rand, slow catalog.Throttle) {
	nodes := xrand.Pick(rng, slow.Nodes, fault.Store(xrand.Pick(rng, sc.Cluster.Stores()...)))
	sc.Inject(catalog.Throttle{Nodes: nodes, Cost: starvationFactor * slow.Cost})
	sc.Advance(sc.Knobs.Elections(xrand.Between(rng, 2, starvationElectionsMax)))
	sc.Heal()
	sc.Inject(slow)
}

// readAllRegions wakes all regions by reading a key of each. The overload excuses reads that fail.
func readAllRegions(sc state.Script) {
	sc.Note("reads a key of each region")
	regions := sc.Cluster.Regions()
	readers := min(len(regions), knobs.ProbersMax)
	end := sc.World.Now().Add(state.DrainTimeout)
	wait := sc.SpawnOverlapping(cluster.ProbeNode, "reader", readers, func(p world.Proc, first int) {
		kv := sc.Cluster.KV(p, kvclient.Leader)
		for i := first; i < len(regions) && p.Now() < end; i += readers {
			_, _ = kv.Get(context.Background(), sc.Cluster.FirstKey(regions[i]))
		}
	})
	wait(2 * state.DrainTimeout)
}

// awaitEndOfOverload checks that most peers hibernate again, although the stores are still slow.
// replicas is the number of replicas on the busiest store.
func (r *Set) awaitEndOfOverload(replicas int) {
	// A starved store notices its syncs late, and so may hand its leaders over until it no longer
	// considers its disk slow. The regions then elect leaders, each in its turn, and become idle.
	k := &r.Knobs
	limit := k.Elections(slowVerdictElections + checks.FailoverElections)
	limit += k.Ticks(pacerPasses*replicas/k.Store.WakesPerTick + k.Store.HibernateTicks)
	limit += r.SnapshotTime()             // PD may have begun to move replicas
	limit = limit * overloadPercent / 100 // the ticks of an overloaded store are that much longer

	// A seed may set pd.store-down-after to less than one turn of these stores. PD is then told to
	// replace their replicas again and again, which is a lasting cause of work. The default excuses nothing.
	isImpatient := k.PD.StoreDownAfter < pd.DefaultConfig().StoreDownAfter
	halfTime := r.World.Now().Add(limit / 2)
	isStillRepairing := false
	isOver := func() bool {
		isStillRepairing = isStillRepairing || (r.World.Now() > halfTime && r.isRunningStoreDown())
		return r.HasViolation() || r.Hibernation.MostHibernate()
	}
	hasEnded := r.Poll(limit, k.Elections(1), isOver)
	if !hasEnded && isImpatient && isStillRepairing {
		r.Skip("the heartbeats of the slow stores take longer than pd.store-down-after")
		return
	}
	r.CountChecks(checkOverloadEnds, 1)
	if !hasEnded {
		hibernating, peers := r.Cluster.CountHibernating()
		r.Violate(checkOverloadEnds, "%d of %d peers are still awake %v after the last disturbance, without any client",
			peers-hibernating, peers, limit.Round(time.Second))
	}
}

// isRunningStoreDown reports whether PD considers a store down that is running.
func (r *Set) isRunningStoreDown() bool {
	return r.Cluster.PDLeader() != 0 && slices.ContainsFunc(r.Cluster.PD().Stores(), func(s core.StoreInfo) bool {
		return s.State == core.StoreDown && r.World.Up(world.NodeID(s.ID()))
	})
}
