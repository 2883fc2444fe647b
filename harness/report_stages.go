package harness

import (
	"cmp"
	"fmt"
	"math"
	"strings"
	"time"

	"ordeal/checker/report"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/world"
)

// reportStages returns the stages of a run for its report, given the steps of its plan. A step that
// never began has no stage.
func reportStages(sum *Summary, steps []*StepRun) (all []report.Stage) {
	toTime := func(seconds float64) world.Time { return world.Time(math.Round(seconds * float64(time.Second))) }
	isConcurrent := func(step *StepRun) bool { return step.Concurrent }
	for _, s := range sum.Stages {
		var stages []report.Stage // they share the times of s
		switch {
		case s.Step != 0:
			stages = append(stages, stageOfStep(steps[s.Step-1]))
		case s.Name == startStage:
			stages = append(stages, report.Stage{Kind: report.StartStage, Name: s.Name, About: "the nodes start"})
		case s.Name == faultsStage:
			stages = append(stages, workloadStage(sum.Config))
			stages = append(stages, xslices.Select(steps, isConcurrent, stageOfStep)...)
		default:
			stages = append(stages, report.Stage{Kind: report.CheckStage, Name: s.Name})
		}
		for _, stage := range stages {
			stage.From = toTime(s.StartS)
			stage.To = toTime(s.EndS)
			all = append(all, stage)
		}
	}
	return all
}

// plannedStages returns the stages of a run whose process has died. Their times are unknown, and only
// the plan describes its steps.
func plannedStages(c Config, plan nemesis.Plan) []report.Stage {
	all := []report.Stage{workloadStage(c)}
	for i, step := range plan.Steps {
		stage := stageOfStep(&StepRun{Step: step, position: i + 1, label: step.Name})
		stage.About = xslices.Join(step.Schedule, "; ", func(e nemesis.Entry) string {
			_, description := nemesis.Describe(e.Fault)
			return description
		})
		all = append(all, stage)
	}
	return all
}

// workloadStage returns the stage of the workload, without its times.
func workloadStage(c Config) report.Stage {
	names := strings.Join(append([]string{c.Workload}, c.Companions...), "+")
	clients := nemesis.Plural(uint64(cmp.Or(c.Clients, defaultClients)), "client")
	return report.Stage{
		Kind:  report.WorkloadStage,
		Name:  "workload",
		About: fmt.Sprintf("the workload %s runs, with %s", names, clients),
	}
}

// stageOfStep returns the stage of a step, without its times.
func stageOfStep(step *StepRun) report.Stage {
	stage := report.Stage{
		Kind:  report.AfterStage,
		Name:  step.label,
		Step:  step.position,
		Line:  step.Step.String(),
		About: step.kind.About,
	}
	if step.Concurrent {
		stage.Kind = report.DuringStage
	}
	return stage
}
