package runs

import (
	"cmp"
	"fmt"
	"strings"

	"ordeal/checker/report"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/nemesis/fault"
)

// Stage is the record of one part of a phase: the start, the faults of the schedule, a named check,
// or a step that is not concurrent. It lasts until the next stage begins.
type Stage struct {
	// Name is unique for a step, whose kind it starts with, as in "race #2".
	Name string `json:"name"`
	// Step is the position of the step in the plan, counting from 1, or 0 for any other stage.
	Step int `json:"step,omitempty"`
	// StartS is the start of the stage on the run's clock, in seconds.
	StartS float64 `json:"start_s"`
	// EndS is its end.
	EndS float64 `json:"end_s"`
	// Events is the number of events that the simulation processed meanwhile. It is deterministic,
	// but omits the work of checks.
	Events uint64 `json:"events"`
	// WallS is the stage's real duration, in seconds.
	WallS float64 `json:"wall_s"`
}

// StartStage is the Stage.Name of the first stage, in which the system starts.
const StartStage = "start"

// IsStart reports whether the stage is the one in which the system starts.
func (s Stage) IsStart() bool { return s.Name == StartStage }

// StageOfLast returns the Stage.Name of the last of the steps that have the given name.
func StageOfLast(name string, steps []nemesis.Step) string {
	if n := xslices.Count(steps, func(step nemesis.Step) bool { return step.Name == name }); n > 1 {
		return fmt.Sprintf("%s #%d", name, n)
	}
	return name
}

// plannedStages returns the stages of a run whose process has died. Their times are unknown, and
// only the plan describes its steps.
func plannedStages(c Config, plan nemesis.Plan) []report.Stage {
	all := []report.Stage{WorkloadStage(c)}
	for i, step := range plan.Steps {
		stage := StepStage(step, i+1)
		stage.About = xslices.Join(step.Schedule, "; ", func(e fault.Entry) string {
			_, description := fault.Describe(nil /* target */, e.Fault)
			return description
		})
		all = append(all, stage)
	}
	return all
}

// WorkloadStage returns the stage of the workload for a report, without its times.
func WorkloadStage(c Config) report.Stage {
	names := strings.Join(append([]string{c.Workload}, c.Companions...), "+")
	clients := phrase.Plural(uint64(cmp.Or(c.Clients, defaultClients)), "client")
	return report.Stage{
		Kind:  report.WorkloadStage,
		Name:  "workload",
		About: fmt.Sprintf("the workload %s runs, with %s", names, clients),
	}
}

// StepStage returns the stage of a step for a report, without its times and its description. position
// is the step's position in the plan, counting from 1.
func StepStage(step nemesis.Step, position int) report.Stage {
	stage := report.Stage{Kind: report.AfterStage, Name: step.Name, Step: position, Line: step.String()}
	if step.Concurrent {
		stage.Kind = report.DuringStage
	}
	return stage
}
