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
	Faults  int
	Actions []Action
	// Total is the number of actions before any were omitted.
	Total int
}

// stepRows returns a row for each step of the plan, with at most limit actions in all of them.
func stepRows(d *Data, limit int) []stepRow {
	stages := xslices.Filter(d.Stages, func(s Stage) bool { return s.Step != 0 })
	if slices.ContainsFunc(d.Actions, func(a Action) bool { return a.Step == 0 }) {
		stages = append(stages, Stage{About: "Events of nodes that belong to no step"})
	}
	failed := 0
	if len(d.Violations) > 0 {
		failed = d.stageOf(&d.Violations[0]).Step
	}
	shown := nearestActions(d, limit)
	for i, a := range shown {
		shown[i].Text = d.describeAction(a)
	}
	return xslices.Map(stages, func(s Stage) stepRow {
		belongs := func(a Action) bool { return a.Step == s.Step }
		row := stepRow{Stage: s, Actions: xslices.Filter(shown, belongs), Total: xslices.Count(d.Actions, belongs)}
		if s.Step != 0 {
			row.Failed = s.Step == failed
			row.Faults = xslices.Count(d.Faults, func(f world.FaultRecord) bool { return f.Step == s.Step })
		}
		return row
	})
}

// nearestActions returns the limit actions that are nearest to the first violation, or else the last
// ones, sorted by time.
func nearestActions(d *Data, limit int) []Action {
	target := timeRange{from: Open, to: Open}
	if len(d.Violations) > 0 {
		target = onset(&d.Violations[0])
	}
	all := nearest(d.Actions, limit, target, Action.interval)
	slices.SortStableFunc(all, func(a, b Action) int { return cmp.Compare(a.At, b.At) })
	return all
}

// interval returns the time from the start of an action to its result, if it has one.
func (a Action) interval() timeRange { return timeRange{from: a.At, to: max(a.At, a.Ended)} }

// reach returns the objects that an action can have affected. An action on keys or regions affects
// only those, even if it names the stores of their replicas.
func (a Action) reach() world.Objects {
	objects := a.Objects
	if objects.HasKeys() || len(objects.Regions) > 0 {
		objects.Nodes = nil
	} else if a.Node != 0 {
		objects = objects.Union(world.Objects{Nodes: []world.NodeID{a.Node}})
	}
	return objects
}
