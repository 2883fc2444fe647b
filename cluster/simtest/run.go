package simtest

import (
	"slices"

	"ordeal/checker"
	"ordeal/cluster/simtest/internal/checks"
	"ordeal/cluster/simtest/internal/knobs"
	"ordeal/cluster/simtest/internal/state"
	"ordeal/cluster/simtest/internal/steps"
	"ordeal/harness"
	"ordeal/harness/runs"
	"ordeal/internal/kv/event"
	"ordeal/internal/nodelog"
	"ordeal/nemesis/generate"
	"ordeal/workloads"
	"ordeal/world"
	"ordeal/world/sim"
)

// run is one simulated run. The harness drives it through type system, whose Extend method lists
// the steps and checks of the components.
//
// A run has three layers. Package state holds what every part needs: the configuration, the
// cluster, the violations, and the primitives of steps and checks. Package checks observes the
// cluster, and package steps disturbs it.
type run struct {
	*steps.Set

	// log keeps the lines that the nodes log. It is nil until the system has started.
	log *nodelog.Writer
	// tune, if not nil, modifies the generated knobs. Benchmarks and tests use it.
	tune func(*knobs.Knobs)
	// episodes describes how the schedule was generated. It is empty for a given plan.
	episodes []generate.Episode
	// logOrder is the result of checking the log positions of responses.
	logOrder checker.Result
	// logOrderCount is the number of responses that logOrder covers.
	logOrderCount checker.CheckCount
}

// assembleRun returns a run with all of its components. The harness supplies the simulator and the
// handle later; see state.Run.
func assembleRun(cfg Config) *run {
	sc := state.Script{Run: state.NewRun(cfg)}
	return &run{Set: steps.NewSet(checks.NewSuite(sc))}
}

// Config describes one run of the store; see [state.Config].
type Config = state.Config

// CheckerUsage is the help text of the -checker flag.
const CheckerUsage = state.CheckerUsage

// Decode parses and checks the options of a run; see [state.Decode].
func Decode(h runs.Config) (Config, error) { return state.Decode(h) }

// SettingGroups returns all valid elements of Config.Defaults that name a group of settings.
func SettingGroups() []string { return knobs.Groups() }

// Passes are the shrinking passes for the store's own options.
var Passes = state.Passes

// snapshotRefusalsMax is the number of consecutive snapshot attempts that may fail for a region. An
// idle region makes one attempt per heartbeat.
const snapshotRefusalsMax = 12

// start bootstraps the cluster, under the faults of the plan's start.
func (r *run) start() error {
	defer r.Handle.EndStartFaults()
	r.Reports.Watch()
	return r.Cluster.Start()
}

// conditions lists, for the summary, the adverse conditions that the knobs add to the faults.
func (r *run) conditions() (all []string) {
	k := &r.Knobs
	add := func(applies bool, condition string) {
		if applies {
			all = append(all, condition)
		}
	}
	add(k.Disk.Stall > 0, "syncs that stall at times")
	add(k.Store.ClockDrift > 0, "drifting clocks")
	add(k.PreemptionOdds > 0, "preempted nodes and clients")
	add(k.RPCFaults.BreakEvery > 0, "streams of clients that break or stall")
	add(k.Impatience > 0, "calls with short deadlines")
	add(k.LateSnapshots, "snapshots that fail at first")
	return all
}

// startPreemption lets time pass at readings of clocks until the faults end, if the knob is set. A
// preempted node counts as healthy, so it loses too little time for an election. Faults stall it
// longer.
func (r *run) startPreemption() {
	election := r.Knobs.Elections(1)
	r.World.SetPreemption(sim.Preemption{
		Odds:     r.Knobs.PreemptionOdds,
		ActorMax: election / 4,
		ProcMax:  election,
		Ended:    r.Handle.FaultsEnded,
		Began:    func() { r.NoteIncident("preemption") },
	})
}

// delaySnapshots makes stores generate snapshots in the middle of a step, if the knob is set.
//
// A leader generates a snapshot at the start of a step when a follower needs one. If that attempt
// fails, the leader retries with the next entry. The retry may happen in the middle of a step,
// after the leader has applied entries whose writes have not reached the disk. This function forces
// such a retry.
func (r *run) delaySnapshots() error {
	if !r.Knobs.LateSnapshots {
		return nil
	}
	applied := map[state.PeerKey]world.Time{} // time of the last apply, which identifies the step
	event.On(&r.Observer.Stores.Applied, func(e event.Applied) {
		applied[state.PeerKey{Store: e.Store, Region: e.Region}] = r.World.Now()
	})
	// tries counts the consecutive refusals for each peer.
	tries := map[state.PeerKey]int{}
	return r.Cluster.RefuseSnapshots(func(on world.NodeID, region uint64) bool {
		p := state.PeerKey{Store: on, Region: region}
		if applied[p] == r.World.Now() || tries[p] >= snapshotRefusalsMax {
			tries[p] = 0
			return false
		}
		tries[p]++
		return true
	})
}

// monitor implements harness.Monitor with the invariants.
type monitor struct{ r *run }

// Poll implements harness.Monitor.
func (m monitor) Poll() {
	m.r.pollInvariants()
	m.r.ReportPlacement()
}

// pollInvariants polls the whole cluster for invariant violations.
// The checks whose cost grows with the data are skipped in a cluster with many regions.
func (r *run) pollInvariants() {
	many := r.Config.Regions > knobs.ManyRegions
	if !many {
		// Compare each node's memory with what it would load after a restart.
		r.Cluster.CompareMemory(false /* all */)
		// Reading the data fills the caches, which affects disk faults. It would therefore change
		// the runs of tests with a fixed schedule, which allow no production values.
		if r.Config.KnobParams().AllowsProductionValues() {
			r.Cluster.InspectData()
		}
	}
	r.Observer.Invariants.Poll(many)
}

// Result implements harness.Monitor. It includes the check of the log order, once that has run.
func (m monitor) Result() checker.Result {
	result := m.r.Observer.Invariants.Result()
	if order := m.r.logOrder; order.Verdict == checker.FAIL {
		result.Verdict = checker.FAIL
		result.Violations = slices.Concat(result.Violations, order.Violations)
		result.Reasons = slices.Concat(result.Reasons, order.Reasons)
		result.Restated = slices.Concat(result.Restated, order.Restated)
	}
	return result
}

// CheckCounts implements harness.Monitor. It returns all checks except the history check, with the
// number of times that each was evaluated.
func (m monitor) CheckCounts() []checker.CheckCount {
	r := m.r
	all := append(r.Observer.Invariants.CheckCounts(), r.logOrderCount)
	for _, c := range state.AllChecks {
		all = append(all, checker.CheckCount{Property: c.Property, Times: r.CheckCounts[c]})
	}
	return append(all,
		checker.CheckCount{Property: workloads.AtomicBatches, Times: r.Handle.Keys().Batches()},
		checker.CheckCount{Property: workloads.AtomicRegionReads, Times: r.Handle.Keys().PartialReads()},
		checker.CheckCount{Property: harness.NoPanic, Times: r.World.Events()},
	)
}
