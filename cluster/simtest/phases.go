package simtest

import (
	"slices"

	"ordeal/cluster/simtest/knobs"
	"ordeal/system/store"
)

// To add a phase, declare its check with phaseCheck in the file of a component, write a method of
// that component from the primitives in script.go, and add a row to one of the tables below.

// A phase is a check of the healed, quiescent cluster. It may read and write keys as a client does,
// but injects no fault and requests no change of the cluster. Whatever does is a step; see steps.go.
type phase struct {
	// name is the phase's name among the due checks, and in the output of -dry-run.
	name string
	// selected reports whether the run includes the phase. It depends only on the configuration and
	// the knobs. A selected phase is a due check; it calls skip if the cluster has no suitable region
	// or store, and cutShort if it cannot reach a result.
	selected bool
	// run performs the phase, and reports its violations to the run.
	run func()
}

// phases returns all phases in the order in which they run.
func (r *run) phases() []phase { return slices.Concat(r.idlePhases(), r.closingPhases()) }

// idlePhases returns the phases that precede the steps on the healed cluster.
func (r *run) idlePhases() []phase {
	bounded := r.cfg.bounded()
	hibernates := r.knobs.Store.HibernateTicks > 0
	// A store that allows few unsynced steps rejects requests while it waits, and clients retry
	// them.
	stalls := r.knobs.Store.BarriersMax < store.DefaultConfig().BarriersMax
	oneCallPerOp := !r.workload.Transactions && !stalls
	return []phase{
		{name: "balance", selected: r.cfg.Join > 0, run: r.joining.checkPlacement},
		{name: "time-to-hibernate", selected: bounded && hibernates, run: r.hibernation.awaitAllHibernate},
		{name: "idle-costs", selected: bounded, run: r.costs.measureIdle},
		{name: "idle-memory", selected: true, run: r.costs.measureMemory},
		{name: "idle-heartbeats", selected: bounded && r.cfg.isEveryThirdSeed(), run: r.hibernation.awaitIdleReports},
		{name: "small-operations", selected: bounded && oneCallPerOp, run: r.costs.measureSmallOps},
		{name: "timestamp-costs", selected: bounded, run: r.costs.measureTimestamps},
		{name: "hibernation", selected: true, run: func() { r.hibernation.awaitMostHibernate(SampleEnd) }},
		{name: "pd-removed-members", selected: true, run: r.pd.checkRetired},
	}
}

// closingPhases returns the phases that follow the steps, except for the steps that must come last.
// The last two write values that are too large for the slow snapshots of some runs.
func (r *run) closingPhases() []phase {
	bounded := r.cfg.bounded()
	// The phase waits for several periods of reclaiming, so it is slow unless those are short.
	reclaimsSoon := r.knobs.Store.ReclaimTicks < store.DefaultConfig().ReclaimTicks
	testsIdleDisks := bounded && (reclaimsSoon || r.cfg.isEveryThirdSeed())
	return []phase{
		{name: "pd-compare", selected: true, run: func() { r.observer.comparePDMembers(r.cluster) }},
		// It loads a copy of each node from its disk, and leaves the node running.
		{name: "restart", selected: r.cfg.Regions <= knobs.ManyRegions, run: func() { r.cluster.CompareMemory(true) }},
		{name: "compare", selected: true, run: func() { r.observer.inv.CheckHashes(r.cluster.Replicas()) }},
		{name: "write-costs", selected: bounded, run: r.costs.measureWrites},
		{name: "idle-disks", selected: testsIdleDisks, run: r.outage(r.costs.measureIdleDisks)},
	}
}

// isEveryThirdSeed reports whether the run is among the third of all runs that have some slow
// phases.
func (c Config) isEveryThirdSeed() bool { return c.randSeed()%3 == 0 }
