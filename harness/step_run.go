package harness

import (
	"time"

	"ordeal/harness/runs"
	"ordeal/nemesis"
	"ordeal/world"
)

// StepRun is a step that is being performed. The zero value allows all actions, records none, and
// has no Injector.
type StepRun struct {
	nemesis.Step
	// position is the step's position in the plan, counting from 1.
	position int

	// kind is the step's declaration, or zero if isRetired is set.
	kind StepKind
	// isRetired is set if the system no longer has the step.
	isRetired bool
	// label is the step's name among the due checks and the stages. It has a number if an earlier
	// step has the same name.
	label string
	// log receives the actions.
	log *actionLog
	// injector injects the faults. It is nil until the step begins.
	injector *injector
	// own is the result of Injector, or nil.
	own *nemesis.Injector
	// interruptions is the result of steps.RunInterruptions, or nil.
	interruptions map[string]int
}

// Injector returns the injector of the faults that the step chooses while it runs. They are
// recorded like those of a schedule. The step must not be concurrent, and must heal its faults.
func (r *StepRun) Injector() *nemesis.Injector {
	if r.own == nil {
		r.own = r.injector.newStepInjector(r)
	}
	return r.own
}

// stepElectionsMax bounds the duration of a function of Perform, in election times.
const stepElectionsMax = 600

// Perform runs f in a proc that may block, heals the faults of the step's injector, and returns the
// result of the step. f returns the reason why the system is unfit for the step, or "". Nodes that
// exit meanwhile are restarted.
func (r *StepRun) Perform(f func(world.Proc) (unfit string)) error {
	return r.performWithin(stepElectionsMax*r.Injector().Election, func(p world.Proc) error {
		if unfit := f(p); unfit != "" {
			return Inapplicable(unfit)
		}
		return nil
	})
}

// call is like Perform, for a function without a result. Even a query of the system may block, as that
// for the leader of a real server does.
func (r *StepRun) call(f func(world.Proc)) error {
	return r.Perform(func(p world.Proc) string {
		f(p)
		return ""
	})
}

// performWithin is like Perform, for a function that returns the result of the step within limit.
func (r *StepRun) performWithin(limit time.Duration, f func(world.Proc) error) error {
	result := noResultWithin(limit)
	r.injector.env.await(r.Name, limit, func(p world.Proc) func() {
		stopSupervising := r.Injector().Supervise()
		defer stopSupervising()
		err := f(p)
		r.Injector().HealAll(p)
		return func() { result = err }
	})
	return result
}

// newStepRuns returns the runs of steps that checkPlan has accepted.
func newStepRuns(steps []nemesis.Step, kinds []StepKind, log *actionLog) (all []*StepRun) {
	for i, step := range steps {
		run := &StepRun{Step: step, position: i + 1, log: log}
		if k := kindIndex(step.Name, kinds); k >= 0 {
			run.kind = kinds[k]
		} else {
			run.isRetired = true
		}
		run.label = runs.StageOfLast(step.Name, steps[:i+1])
		all = append(all, run)
	}
	return all
}
