package harness

import (
	"fmt"

	"ordeal/nemesis"
)

// StepRun is a step that is being performed. The zero value allows all actions, and records none.
type StepRun struct {
	nemesis.Step
	// position is the step's position in the plan, counting from 1.
	position int

	// kind is the step's declaration.
	kind StepKind
	// label is the step's name among the due checks and the stages. It has a number if an earlier
	// step has the same name.
	label string
	// log receives the actions.
	log *actionLog
}

// newStepRuns returns the runs of steps that fit the kinds.
func newStepRuns(steps []nemesis.Step, kinds []StepKind, log *actionLog) (runs []*StepRun) {
	seen := map[string]int{}
	for i, step := range steps {
		seen[step.Name]++
		run := &StepRun{Step: step, position: i + 1, kind: kinds[kindIndex(step, kinds)], label: step.Name, log: log}
		if n := seen[step.Name]; n > 1 {
			run.label = fmt.Sprintf("%s #%d", step.Name, n)
		}
		runs = append(runs, run)
	}
	return runs
}
