package harness

import (
	"cmp"
	"errors"
	"fmt"

	"ordeal/checker"
	"ordeal/harness/known"
	"ordeal/nemesis"
)

// task is one of the things that a run does one after another: a part of the harness such as the
// final reads, a check of the system, or a step on the healed system.
type task struct {
	// name is the task's name among the due checks and the stages. A task without a name is neither.
	name string
	// step is nil unless the task performs a step.
	step *StepRun
	// skipsAfterViolation is set if the task does not begin in a run that has a violation.
	skipsAfterViolation bool
	// run performs the task. Its result is that of Check.Run.
	run func() error
}

// unnamedCheck is the name under which the error of a task without a name is reported.
const unnamedCheck = "a check of the system"

// checksAt returns the system's checks of a phase.
func (p *player) checksAt(phase Phase) (tasks []task) {
	for _, c := range p.extension.Checks {
		skips := phase == Quiescent || phase == Stepped
		if isMuted := skips && p.verdict.muted; c.At == phase && !isMuted {
			tasks = append(tasks, task{name: c.Name, skipsAfterViolation: skips, run: c.Run})
		}
	}
	return tasks
}

// stepTasks returns the steps on the healed system that have the given order.
func (p *player) stepTasks(order stepOrder) (tasks []task) {
	for _, step := range p.record.steps {
		if step.Stage == nemesis.After && step.kind.order() == order {
			run := func() error { return p.runStep(step) }
			tasks = append(tasks, task{name: step.label, step: step, skipsAfterViolation: true, run: run})
		}
	}
	return tasks
}

// expect declares the named tasks as due checks.
func (p *player) expect(tasks []task) {
	for _, t := range tasks {
		if t.name != "" {
			p.verdict.expect(t.name)
		}
	}
}

// performAll performs tasks in order, each in a stage of its own, until the system ends the run.
func (p *player) performAll(tasks []task) {
	for _, t := range tasks {
		if p.ended || (t.skipsAfterViolation && p.verdict.violated()) {
			continue
		}
		if t.step != nil && p.record.futureStart > 0 {
			p.verdict.endCheck(t.name, Inapplicable("a future omits the remaining steps"))
			continue
		}
		if t.step != nil {
			p.record.stages.begin(t.name, t.step.position)
		} else if t.name != "" {
			p.record.stages.begin(t.name, 0 /* step */)
		}
		p.perform(t)
	}
}

// perform performs a task, and records its result.
func (p *player) perform(t task) {
	if err := p.recordViolation(t.run()); err != nil || t.name != "" {
		p.verdict.endCheck(cmp.Or(t.name, unnamedCheck), err)
	}
}

// recordViolation records the violation that the result of a check or a step stands for, and then
// returns ErrViolated. It returns any other result as it is.
func (p *player) recordViolation(result error) error {
	v, isViolation := errors.AsType[*checker.Violation](result)
	switch {
	case errors.Is(result, ErrViolated):
		p.verdict.announced = !p.verdict.muted
	case isViolation:
		p.verdict.add(v)
	case errors.Is(result, ErrVanished):
		p.verdict.violate(existenceProperty, "%v", result)
	case p.verdict.worst == checker.FAIL:
		return result // it may be a consequence of the earlier failure
	case errors.Is(result, ErrCatchingUp):
		p.supervisor.failRecovery("replication is incomplete"+AfterHealing+" (%v)", result)
	case errors.Is(result, ErrNoResponse):
		p.supervisor.failRecovery("a node does not respond"+AfterHealing+" (%v)", result)
	case errors.Is(result, ErrNotStarted), isUnfinished(result) && p.supervisor.crashLoopDuration > 0:
		// The node explains why the check could not finish.
		p.supervisor.failRecovery(nodeNotStarted)
	default:
		return result
	}
	return ErrViolated
}

// isUnfinished reports whether the result of a check or a step makes the run INCONCLUSIVE.
func isUnfinished(result error) bool { return dueCheck("", result).State == checker.Unfinished }

// startSteps starts the steps that run concurrently with the workload. In an unhealed run, it reports
// the others as omitted.
func (p *player) startSteps() {
	for _, step := range p.record.steps {
		var err error
		if step.Stage == nemesis.During {
			err = p.recordViolation(p.runStep(step))
		} else if p.cfg.Unhealed {
			err = p.omitStep(step, "the run ends without healing")
		}
		if err != nil {
			p.verdict.endCheck(step.label, err)
		}
	}
}

// runStep performs a step, unless this run cannot have it.
func (p *player) runStep(step *StepRun) error {
	if reason := step.kind.obstacle(step.Step); reason != "" {
		return p.omitStep(step, reason)
	}
	step.injector = p.injector
	if step.Stage == nemesis.During {
		return step.kind.Run(step)
	}
	p.clients.visitors.beginStep()
	return step.kind.Run(step)
}

// omitStep warns of a step of a given plan that this run cannot have, and returns its result.
func (p *player) omitStep(step *StepRun, reason string) error {
	p.verdict.warn(fmt.Sprintf("a step of the plan was omitted: %v: %s", step.Step, reason))
	return Inapplicable(reason)
}

// checkSetup performs a step that checks the setup. Its failure is no evidence against the system.
func (p *player) checkSetup(step *StepRun) {
	p.record.stages.begin(step.label, step.position)
	if err := step.kind.Run(step); err != nil {
		p.verdict.markInconclusive(known.KindInvalidSetup, err)
	}
}
