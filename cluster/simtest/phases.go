package simtest

import (
	"slices"

	"ordeal/cluster/simtest/internal/checks"
	"ordeal/cluster/simtest/knobs"
	"ordeal/system/store"
)

// To add a phase, declare its check with state.PhaseCheck in package checks, write a method of
// a component there from the primitives of state.Script, and add a row to one of the tables below.

// A phase is a check of the healed, quiescent cluster. It may read and write keys as a client does,
// but injects no fault and requests no change of the cluster. Whatever does is in package steps.
type phase struct {
	// name is the phase's name among the due checks, and in the output of -dry-run.
	name string
	// selected reports whether the run includes the phase. It depends only on the configuration and
	// the knobs. A selected phase is a due check; it calls Skip if the cluster has no suitable region
	// or store, and CutShort if it cannot reach a result.
	selected bool
	// run performs the phase, and reports its violations to the run.
	run func()
}

// phases returns all phases in the order in which they run.
func (r *run) phases() []phase { return slices.Concat(r.idlePhases(), r.closingPhases()) }

// idlePhases returns the phases that precede the steps on the healed cluster.
func (r *run) idlePhases() []phase {
	bounded := r.Config.Bounded()
	hibernates := r.Knobs.Store.HibernateTicks > 0
	// A store that allows few unsynced steps rejects requests while it waits, and clients retry
	// them.
	stalls := r.Knobs.Store.BarriersMax < store.DefaultConfig().BarriersMax
	oneCallPerOp := !r.Workload.Transactions && !stalls
	return []phase{
		{name: "balance", selected: r.Config.Join > 0, run: r.Joining.CheckPlacement},
		{name: "time-to-hibernate", selected: bounded && hibernates, run: r.Hibernation.AwaitAllHibernate},
		{name: "idle-costs", selected: bounded, run: r.Costs.MeasureIdle},
		{name: "idle-memory", selected: true, run: r.Costs.MeasureMemory},
		{name: "idle-heartbeats", selected: bounded && r.Config.IsEveryThirdSeed(), run: r.Hibernation.AwaitIdleReports},
		{name: "small-operations", selected: bounded && oneCallPerOp, run: r.Costs.MeasureSmallOps},
		{name: "timestamp-costs", selected: bounded, run: r.Costs.MeasureTimestamps},
		{name: "hibernation", selected: true, run: func() { r.Hibernation.AwaitMostHibernate(checks.SampleEnd) }},
		{name: "pd-removed-members", selected: true, run: r.PD.CheckRetired},
	}
}

// closingPhases returns the phases that follow the steps, except for the steps that must come last.
// The last two write values that are too large for the slow snapshots of some runs.
func (r *run) closingPhases() []phase {
	bounded := r.Config.Bounded()
	fewRegions := r.Config.Regions <= knobs.ManyRegions
	// The phase waits for several periods of reclaiming, so it is slow unless those are short.
	reclaimsSoon := r.Knobs.Store.ReclaimTicks < store.DefaultConfig().ReclaimTicks
	testsIdleDisks := bounded && (reclaimsSoon || r.Config.IsEveryThirdSeed())
	return []phase{
		{name: "pd-compare", selected: true, run: func() { r.Observer.ComparePDMembers(r.Cluster) }},
		// It loads a copy of each node from its disk, and leaves the node running.
		{name: "restart", selected: fewRegions, run: func() { r.Cluster.CompareMemory(true /* all */) }},
		{name: "compare", selected: true, run: func() { r.Observer.Invariants.CheckHashes(r.Cluster.Replicas()) }},
		{name: "write-costs", selected: bounded, run: r.Costs.MeasureWrites},
		{name: "idle-disks", selected: testsIdleDisks, run: r.Outage(r.Costs.MeasureIdleDisks)},
	}
}
