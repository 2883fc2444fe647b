package driver

import (
	"slices"

	"ordeal/harness"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/world"
)

// The time of a branch belongs to one run, because any removal shifts all that follows. A candidate
// therefore has an equivalent that does not depend on the run's clock:
//
//   - A branch in a step counts its time from the start of that step.
//   - A branch in the fault phase ends the schedule, and its faults become ordinary entries.
//   - Any other branch has no faults. It only omits the later steps, as the candidate does anyway.

// branchTime returns when the branch at a position of the plan has begun. ok is false if it has not, or
// if the step there is no branch.
func (r failedRun) branchTime(position int) (_ world.Time, ok bool) {
	i := position - len(r.plan.Trunk().Steps) - 1
	if i < 0 || i >= len(r.summary.Times.Branches) {
		return 0, false
	}
	return r.summary.Times.Branches[i], true
}

// withBranch returns c with the equivalent of a branch that has begun at the given time.
func (r failedRun) withBranch(c candidate, branch nemesis.Step, began world.Time) candidate {
	contains := func(s harness.Stage) bool { return s.StartS <= began.Seconds() && began.Seconds() <= s.EndS }
	isStep := func(s harness.Stage) bool { return s.Step > 0 && contains(s) }
	if stage := xslices.Find(r.summary.Stages, isStep); stage.Step > 0 {
		branch.Time = nemesis.BranchTime{At: max(0, began.Sub(secondsToTime(stage.StartS))), Relative: true}
		c.plan.Steps = append(c.plan.Steps, branch)
		return c
	}

	times := r.summary.Times
	if times.FaultsEnd != 0 && began > times.FaultsEnd {
		return c
	}
	offset := max(0, began.Sub(times.FaultsStart))
	c.plan.Schedule = slices.DeleteFunc(c.plan.Schedule, func(e nemesis.Entry) bool { return e.At >= offset })
	for _, e := range branch.Schedule {
		e.At += offset
		c.plan.Schedule = append(c.plan.Schedule, e)
		c.Duration = max(c.Duration, e.At+e.For)
	}
	return c
}
