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
// unknown. A step takes precedence over a check that begins in the instant of its end, because no step
// begins after a violation, whereas checks do.
func (d *Data) stageOf(v *checker.Violation) Stage {
	if !isTimed(v) {
		return Stage{}
	}
	at := span(v).to
	current := xslices.Filter(d.Stages, func(s Stage) bool { return s.Kind != DuringStage && s.From <= at && at <= s.To })
	slices.Reverse(current)
	return cmp.Or(xslices.Find(current, func(s Stage) bool { return s.Kind == AfterStage }), itemAt(current, 0))
}

// actionRowsMax bounds the actions in the tables, and on the timeline, of a page of full size.
const actionRowsMax = 5000

// stepRow is a step of the plan with its actions. The last row may hold the actions of no step.
type stepRow struct {
	Stage
	// Failed is set if the first violation became observable during the step.
	Failed bool
	// Faults is the number of the step's entries in the table of faults.
	Faults int
	// Actions holds the step's records, including its faults.
	Actions []world.FaultRecord
	// Total is the number of actions before any were omitted.
	Total int
}

// stepRows returns a row for each step of the plan, with at most limit actions in all of them.
func stepRows(d *Data, limit int) []stepRow {
	actions := xslices.Filter(d.Faults, func(f world.FaultRecord) bool { return f.Step > 0 || !f.IsFault() })
	stages := xslices.Filter(d.Stages, func(s Stage) bool { return s.Step != 0 })
	if slices.ContainsFunc(actions, func(f world.FaultRecord) bool { return f.Step == 0 }) {
		stages = append(stages, Stage{About: "Events of nodes that belong to no step"})
	}
	failed := 0
	if len(d.Violations) > 0 {
		failed = d.stageOf(&d.Violations[0]).Step
	}
	shown := nearestToFailure(d, actions, limit, intervalOf)
	return xslices.Map(stages, func(s Stage) stepRow {
		belongs := func(f world.FaultRecord) bool { return f.Step == s.Step }
		own := xslices.Filter(actions, belongs)
		return stepRow{
			Stage:   s,
			Failed:  s.Step != 0 && s.Step == failed,
			Faults:  xslices.Count(own, world.FaultRecord.IsFault),
			Actions: xslices.Filter(shown, belongs),
			Total:   len(own),
		}
	})
}

// nearestToFailure returns the limit items that are nearest to the first violation, or else the last
// ones. The items are sorted by time, and so is the result.
func nearestToFailure[T any](d *Data, items []T, limit int, interval func(T) timeRange) []T {
	if len(items) <= limit {
		return items
	}
	target := instant(Open)
	if len(d.Violations) > 0 {
		target = onset(&d.Violations[0])
	}
	items = nearest(items, limit, target, interval)
	slices.SortStableFunc(items, func(a, b T) int { return cmp.Compare(interval(a).from, interval(b).from) })
	return items
}

// intervalOf returns the time from the start of a record to its end.
func intervalOf(f world.FaultRecord) timeRange { return timeRange{from: f.From(), to: f.To()} }
