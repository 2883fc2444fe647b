package setup

import (
	"ordeal/harness"
	"ordeal/harness/process"
	"ordeal/harness/process/internal/machines"
	"ordeal/nemesis"
	"ordeal/world"
)

// setupStep is the name of the step that performs Check.Run.
const setupStep = "check-setup"

// setupCheckStarts bounds Check.Run, as a multiple of the start limit.
const setupCheckStarts = 5

// Plan returns the text of the plan that only checks the setup for runs like c. Any fault can make
// a call time out or be refused, so the check pauses and kills nodes unless those runs have no faults.
func Plan(c harness.Config) string {
	step := nemesis.Step{Name: setupStep}
	families, _ := nemesis.ParseSelection(c.Nemesis) // the driver has reported the error
	switch {
	case len(families) == 0 && c.Schedule == "":
		step.Nemesis = []string{} // nil would allow all families
	case c.Unhealed:
		step.Nemesis = []string{process.TransferVariant, machines.PauseVariant}
	}
	return nemesis.Plan{Steps: []nemesis.Step{step}}.String()
}

// IsPlanned reports whether the plan of a run begins with the check of the setup.
func IsPlanned(c harness.Config) bool {
	plan, _ := nemesis.ParsePlan(c.Schedule) // the harness reports the error
	return len(plan.Steps) > 0 && plan.Steps[0].Name == setupStep
}

// Step declares the step that performs Run.
func (c *Check) Step(run *harness.Handle) harness.StepKind {
	return harness.StepKind{
		Name:  setupStep,
		About: "each call of the client is tested, also while the nodes are paused or killed",
		Uses:  []string{machines.KillVariant, process.TransferVariant, machines.PauseVariant},
		Run: func(step *harness.StepRun) error {
			c.cluster.NoteDisturbance()        // no record shows the faults of the check
			warnings := make(chan []string, 1) // the check may outlast its limit
			limit := setupCheckStarts * c.timeUnit()
			err := run.Await("check", limit, func(world.Proc) error {
				found, err := c.Run(step.Step)
				warnings <- found
				return err
			})
			select {
			case found := <-warnings:
				run.Warn(found...)
			default:
			}
			return err
		},
	}
}

// Facts is Summary.Details of a run. It shows who may be at fault if the check fails.
type Facts struct {
	machines.StartFacts
	// Passed is set if the system became ready, and the check found no error.
	Passed bool `json:"passed,omitempty"`
	// Incomplete is set together with Passed if the system did not recover from a fault of the check.
	Incomplete bool `json:"incomplete,omitempty"`
	// Lacks has the reason for each workload whose writes have always failed in the check.
	Lacks map[string]string `json:"lacks,omitempty"`
}

// Facts adds the results of the check, which need not have run, to the facts about the start.
func (c *Check) Facts(start machines.StartFacts) Facts {
	facts := Facts{StartFacts: start, Passed: c.passed.Load(), Incomplete: c.incomplete.Load()}
	facts.Lacks = map[string]string{}
	for workload, reason := range c.unusable.Range {
		facts.Lacks[workload.(string)] = reason.(string)
	}
	return facts
}
