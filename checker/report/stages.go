package report

import (
	"cmp"
	"slices"

	"ordeal/checker"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// StageKind classifies the stages of a run.
type StageKind string

// The kinds of stages.
const (
	// StartStage is the start of the nodes.
	StartStage StageKind = "start"
	// WorkloadStage is the time in which the clients run under the schedule's faults.
	WorkloadStage StageKind = "workload"
	// DuringStage is a step of the plan that runs concurrently with the workload.
	DuringStage StageKind = "during"
	// AfterStage is a step of the plan on the healed system.
	AfterStage StageKind = "then"
	// CheckStage is any other work of the harness, such as healing or the final reads.
	CheckStage StageKind = "check"
)

// Stage is a period of a run. Except for those of the kind DuringStage, stages do not overlap.
type Stage struct {
	Kind StageKind
	// Name is a short name, such as "race #2" or "final reads".
	Name string
	// Step is the position of the step in the plan, counting from 1, or 0 if the stage is no step.
	Step int
	// Line is the step's line in the plan, or "".
	Line string
	// About describes what happens in the stage, or is "".
	About string
	From  world.Time
	To    world.Time
}

// stageOfStep returns the stage of the step at a position of the plan, or the zero value.
func (d *Data) stageOfStep(position int) Stage {
	return xslices.Find(d.Stages, func(s Stage) bool { return position != 0 && s.Step == position })
}

// stageOf returns the stage in which a violation became observable, or the zero value if that is
// unknown. A step takes precedence over a check that begins in the instant of its end, because no
// step begins after a violation, whereas checks do.
func (d *Data) stageOf(v *checker.Violation) Stage {
	if !isTimed(v) {
		return Stage{}
	}
	at := span(v).to
	isCurrent := func(s Stage) bool { return s.Kind != DuringStage && s.From <= at && at <= s.To }
	current := xslices.Filter(d.Stages, isCurrent)
	slices.Reverse(current)
	return cmp.Or(xslices.Find(current, func(s Stage) bool { return s.Kind == AfterStage }), itemAt(current, 0))
}
