package steps

import (
	"cmp"
	"slices"

	"ordeal/cluster/simtest/internal/checks"
	"ordeal/cluster/simtest/internal/state"
	"ordeal/harness"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/nemesis/target"
)

// Set holds the steps of one run, and the checks on which they rely.
type Set struct {
	*checks.Suite

	// PD checks PD's guarantees, during the faults and after them.
	PD *PDChecks
	// RealSize runs the step under continuous load.
	RealSize *RealSizeStep
	// isBusy is set once the cluster has not become quiescent in time for a step under load.
	isBusy bool
}

// NewSet returns the steps of a run.
func NewSet(c *checks.Suite) *Set {
	return &Set{
		Suite:    c,
		PD:       &PDChecks{Script: c.Script},
		RealSize: &RealSizeStep{Script: c.Script, quiescence: c.Quiescence},
	}
}

// Concurrently declares kinds of steps that run during the schedule.
func (r *Set) Concurrently(rows ...Kind) harness.Steps {
	return xslices.Map(rows, func(row Kind) harness.StepKind {
		row.Concurrent = true
		return r.declare(row, false /* underLoad */)
	})
}

// UnderLoad declares kinds of steps that follow the schedule while the clients continue.
func (r *Set) UnderLoad(rows ...Kind) harness.Steps {
	return xslices.Map(rows, func(row Kind) harness.StepKind { return r.declare(row, true /* underLoad */) })
}

// WithoutLoad declares a kind of step that runs once the clients have stopped.
func (r *Set) WithoutLoad(row Kind) harness.Steps {
	return harness.Steps{r.declare(row, false /* underLoad */)}
}

// Ending declares a step of the ending that every run has. The cluster must then become quiescent
// again, and its replicas must still agree.
func (r *Set) Ending(kind harness.StepKind) harness.Steps {
	perform := kind.Run
	kind.Run = func(step *harness.StepRun) error {
		result := perform(step)
		r.Settle(checks.Settles, "after the step %s", step.Name)
		if !r.HasViolation() {
			r.Observer.Invariants.CheckHashes(r.Cluster.Replicas())
		}
		return result
	}
	return harness.Steps{kind}
}

// declare completes a kind for the run. It needs the run's knobs, but not its cluster.
func (r *Set) declare(row Kind, underLoad bool) harness.StepKind {
	kind := row.StepKind
	for _, p := range row.requires {
		if !p.holds(r) {
			kind.Unavailable = "it needs " + p.text
		}
	}
	if row.laterPerRun != nil && r.Config.IsLater() {
		kind.PerRun = *row.laterPerRun
	}
	if row.always != nil && row.always(r) {
		kind.PerRun = max(kind.PerRun, 1)
	} else if row.never != nil && row.never(r) {
		kind.PerRun = 0
	}
	if row.turn != nil {
		kind.Turn = new(row.turn(r))
	}
	if row.faults != nil {
		kind.Schedule = func(step nemesis.Step, selection nemesis.Selection) nemesis.Schedule {
			return row.faults(r, step, selection)
		}
	}
	kind.Run = func(step *harness.StepRun) error { return r.runStep(row, step, underLoad) }
	return kind
}

// runStep implements harness.StepKind.Run.
func (r *Set) runStep(row Kind, step *harness.StepRun, underLoad bool) error {
	if underLoad {
		// The step assumes PD's initial members and policy, which the healing does not restore.
		r.PD.RestoreMembers()
		r.PD.UndoPDCalls()
		if r.Handle.Violated() {
			return harness.ErrViolated
		}
	}
	var result error
	perform := func() {
		switch {
		case row.run != nil:
			row.run(r, step)
		case row.perform != nil:
			result = row.perform(r, step)
		default:
			result = row.Run(step)
		}
	}
	r.Step = &state.CurrentStep{StepRun: step}
	defer func() { r.Step = nil }()
	if step.Concurrent {
		perform()
		return nil
	}
	if underLoad {
		perform = r.fromQuiescence(perform)
	}
	if row.takesReplica {
		perform = r.Outage(perform)
	}
	outcome := r.Perform(perform)
	return cmp.Or(result, outcome)
}

// quiescenceElections bounds the wait for a quiescent cluster around a step under load, in election
// timeouts.
const quiescenceElections = 30

// fromQuiescence wraps a step that runs while the clients do. It begins on a quiescent cluster, so
// that it cannot repair what an earlier one has broken. If the cluster stays busy, the remaining
// such steps are left out, and it is for the checks without load to decide whether that is a
// violation.
func (r *Set) fromQuiescence(run func()) func() {
	return func() {
		if !r.awaitQuiescence() {
			r.Skip("the cluster is still busy with earlier faults")
			return
		}
		run()
		r.Cluster.CancelCompactions() // a region that was merged away, or has no leader, has not compacted its log
		if !r.HasViolation() {
			r.PD.RestoreMembers()
		}
	}
}

// repairElections bounds the wait of AwaitRepairs, in election timeouts.
const repairElections = 15

// AwaitRepairs keeps the calm clients running while PD repairs and balances what the last step
// under load has left behind.
func (r *Set) AwaitRepairs() {
	if !r.Handle.FaultsEnded() || r.HasViolation() || r.isBusy {
		return
	}
	operators := -1
	r.Poll(r.Knobs.Elections(repairElections), state.IdlePollInterval, func() bool {
		before := operators
		operators = r.Observer.Placement.Operators
		return operators == before && r.Cluster.QuiescenceBlocker() == ""
	})
}

// awaitQuiescence waits until the cluster is quiescent, and reports whether it is. Once a wait has
// timed out, later calls no longer wait.
func (r *Set) awaitQuiescence() bool {
	isQuiescent := func() bool { return r.Cluster.QuiescenceBlocker() == "" }
	if !r.isBusy {
		r.isBusy = !r.Poll(r.Knobs.Elections(quiescenceElections), state.ProgressInterval, isQuiescent)
	}
	return isQuiescent()
}

// Outage wraps a function that takes a replica away and expects its region to continue. The result
// does nothing while a disk is corrupt or a lost store still has replicas. Even a block that holds
// only deleted data counts: a compaction may find it at any time and quarantine a second replica.
func (r *Set) Outage(run func()) func() {
	return func() {
		if slices.ContainsFunc(r.Cluster.Damages(), func(d target.Damage) bool { return !d.Repaired }) {
			r.Skip("a damaged or lost store leaves no replica to spare")
			return
		}
		run()
	}
}
