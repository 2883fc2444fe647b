package harness

import (
	"fmt"

	"ordeal/internal/xslices"
	"ordeal/nemesis"
)

// StepRun is a step that is being performed. The zero value allows all actions, and records none.
type StepRun struct {
	nemesis.Step
	// Position is the step's position in the plan, counting from 1.
	Position int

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
		run := &StepRun{Step: step, Position: i + 1, kind: kinds[kindOf(step, kinds)], label: step.Name, log: log}
		if n := seen[step.Name]; n > 1 {
			run.label = fmt.Sprintf("%s #%d", step.Name, n)
		}
		runs = append(runs, run)
	}
	return runs
}

// Plan returns the faults and the steps of the run, whether they were given or generated.
func (s *Session) Plan() nemesis.Plan { return nemesis.Plan{Schedule: s.Schedule, Steps: s.Steps} }

// stepsOf returns the steps of a stage, in order.
func (s *Session) stepsOf(stage nemesis.Stage) []*StepRun {
	return xslices.Filter(s.stepRuns, func(step *StepRun) bool { return step.Stage == stage })
}

// expectSteps declares the steps that follow the healing as due checks.
func (s *Session) expectSteps() {
	for _, step := range s.stepsOf(nemesis.After) {
		if s.Unhealed {
			s.omitStep(step, "the run ends without healing")
		} else {
			s.Expect(step.label)
		}
	}
}

// omitStep reports a step of a given plan that this run cannot have.
func (s *Session) omitStep(step *StepRun, reason string) {
	s.EndCheck(step.label, Inapplicable(reason))
	s.warnings = append(s.warnings, fmt.Sprintf("a step of the plan was omitted: %v: %s", step.Step, reason))
}

// startSteps starts the steps that run concurrently with the workload.
func (s *Session) startSteps() {
	for _, step := range s.stepsOf(nemesis.During) {
		if reason := step.kind.obstacle(step.Step); reason != "" {
			s.omitStep(step, reason)
		} else if err := step.kind.Run(step); err != nil {
			s.EndCheck(step.label, err)
		}
	}
}

// runSteps performs either the steps that must come last or the other steps on the healed system. It
// starts none after a violation, because later violations would mostly be its consequences.
func (s *Session) runSteps(last bool) {
	for _, step := range s.stepsOf(nemesis.After) {
		if step.kind.Last != last || s.Violated() {
			continue
		}
		if reason := step.kind.obstacle(step.Step); reason != "" {
			s.omitStep(step, reason)
			continue
		}
		s.beginStage(step.label, step.Position)
		s.EndCheck(step.label, step.kind.Run(step))
	}
}
