package harness

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"ordeal/checker"
	"ordeal/harness/known"
	"ordeal/harness/runs"
)

// unnamedCheck is the name under which the error of a check without a name is reported.
const unnamedCheck = "a check of the system"

// expect declares the named parts of a phase, and the checks of the phase Stopped, as due. In an
// unhealed run, it reports the steps that would follow the schedule as omitted. It does so for
// retired steps in any run.
func (p *player) expect(phase Phase) {
	for _, part := range phase {
		part.expect(p)
	}
	for _, c := range p.extension.Stopped {
		c.expect(p)
	}
	if _, ok := p.cfg.System.(Supervised); ok {
		p.verdict.expect(runs.IncidentsCheck)
	}
	for _, step := range p.record.steps {
		if step.isRetired {
			p.verdict.endCheck(step.label, p.omitStep(step, "it no longer exists, so its checks did not run; "+
				"remove its line"))
		} else if p.cfg.Unhealed && !step.Concurrent {
			p.verdict.endCheck(step.label, p.omitStep(step, "the run ends without healing"))
		}
	}
}

// perform performs the parts of a phase in order, until the run ends.
func (p *player) perform(phase Phase) {
	for _, part := range phase {
		if !p.ended {
			part.perform(p)
		}
	}
}

// performUntilViolated is like perform, but only diagnostic checks follow a violation, and none
// follows Config.LastStage.
func (p *player) performUntilViolated(phase Phase) {
	for _, part := range phase {
		switch c, isCheck := part.(Check); {
		case isSkippable(part) && p.verdict.violated():
			// It stays unfinished, which does not matter to a run that has failed.
		case !isCheck || !p.isPastLastStage():
			p.perform(Phase{part})
		case c.Name != "":
			p.conclude(c.Name, pastLastStage)
		}
	}
}

// pastLastStage is the result of the steps and checks that follow Config.LastStage.
const pastLastStage = Inapplicable("it follows the stage in which the case's failure arose")

// isPastLastStage reports whether Config.LastStage has begun, so that any new stage would follow
// it.
func (p *player) isPastLastStage() bool {
	isLast := func(s runs.Stage) bool { return s.Name == p.cfg.LastStage }
	return p.cfg.LastStage != "" && slices.ContainsFunc(p.record.stages.begun, isLast)
}

// isSkippable reports whether a part is a check that is not Diagnostic.
func isSkippable(part Part) bool {
	c, isCheck := part.(Check)
	return isCheck && !c.Diagnostic
}

// cutAtSequentialSteps divides a phase before its first steps that are not concurrent, or at its
// end.
func (phase Phase) cutAtSequentialSteps() (before, rest Phase) {
	for i, part := range phase {
		if steps, _ := part.(Steps); len(steps) > 0 && !steps[0].Concurrent {
			return phase[:i], phase[i:]
		}
	}
	return phase, nil
}

func (c Check) expect(p *player) {
	if c.Name != "" {
		p.verdict.expect(c.Name)
	}
}

// perform gives a named check a stage of its own.
func (c Check) perform(p *player) {
	if c.Name != "" {
		p.record.stages.begin(c.Name, 0 /* step */)
	}
	p.runCheck(c.Name, c.Run)
}

func (s Steps) expect(p *player) {
	for _, step := range p.record.stepsOf(s) {
		if !step.Concurrent {
			p.verdict.expect(step.label)
		}
	}
}

// perform starts concurrent steps, and gives each other step a stage of its own.
func (s Steps) perform(p *player) {
	for _, step := range p.record.stepsOf(s) {
		switch {
		case step.kind.checksSetup:
			p.checkSetup(step)
		case step.Concurrent:
			if err := p.runStep(step); err != nil {
				p.conclude(step.label, err)
			}
		case p.ended || p.verdict.violated():
			return
		case p.isPastLastStage():
			p.conclude(step.label, pastLastStage)
		default:
			p.record.stages.begin(step.label, step.position)
			p.runCheck(step.label, func() error { return p.runStep(step) })
		}
	}
}

// runCheck performs a check or a step, and records its result. A named one that returns nil has not
// passed if it has reported a violation through Handle.Violate.
func (p *player) runCheck(name string, run func() error) {
	before := p.verdict.reports
	result := run()
	if result == nil && name != "" && p.verdict.reports > before {
		result = ErrViolated
	}
	p.conclude(name, result)
}

// conclude records the result of a check or a step, whose name may be "".
func (p *player) conclude(name string, result error) {
	err := p.recordViolation(result)
	if p.verdict.muted && errors.Is(err, ErrViolated) {
		err = Inapplicable("only histories are checked")
	}
	if err != nil || name != "" {
		p.verdict.endCheck(cmp.Or(name, unnamedCheck), err)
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
		p.verdict.violate(ObjectsExist, "%v", result)
	case p.verdict.worst == checker.FAIL:
		return result // it may be a consequence of the earlier failure
	case isMissedLimit(result) && p.supervisor.crashLoopDuration == 0 && p.record.hasStalledRecently():
		return fmt.Errorf("%w; the machine was stalled or overloaded, so repeat the run on an idle one", result)
	case errors.Is(result, ErrCatchingUp):
		p.supervisor.fail(NodesServe, "replication is incomplete"+AfterHealing+" (%v)", result)
	case errors.Is(result, ErrNoResponse):
		p.supervisor.fail(NodesServe, "a call is unanswered"+AfterHealing+" (%v)", result)
	case errors.Is(result, ErrNotStarted), isUnfinished(result) && p.supervisor.crashLoopDuration > 0:
		// The node explains why the check could not finish.
		p.verdict.add(p.supervisor.failedStart())
	default:
		return result
	}
	return ErrViolated
}

// isMissedLimit reports whether the result of a check or a step shows only that the system took too long.
func isMissedLimit(result error) bool {
	isLate := errors.Is(result, ErrCatchingUp) || errors.Is(result, ErrNoResponse) || errors.Is(result, ErrNotStarted)
	return isLate && !IsPermanent(result)
}

// isUnfinished reports whether the result of a check or a step makes the run INCONCLUSIVE.
func isUnfinished(result error) bool { return dueCheck("", result).State == checker.Unfinished }

// runStep performs a step, unless this run cannot have it.
func (p *player) runStep(step *StepRun) error {
	if reason := step.kind.obstacle(step.Step); reason != "" {
		return p.omitStep(step, reason)
	}
	step.injector = p.injector
	if !step.Concurrent {
		p.clients.targeted.beginStep()
	}
	return step.kind.Run(step)
}

// omitStep warns of a step of a given plan that this run cannot have, and returns its result.
func (p *player) omitStep(step *StepRun, reason string) error {
	p.verdict.warn(fmt.Sprintf("%s: %v: %s", runs.OmittedStep, step.Step, reason))
	return Inapplicable(reason)
}

// checkSetup performs a step that checks the setup. Its failure is no evidence against the system.
func (p *player) checkSetup(step *StepRun) {
	p.record.stages.begin(step.label, step.position)
	p.env.cutAt = 0 // only the finished step knows which of its calls count
	if err := p.runStep(step); isUnfinished(err) {
		p.verdict.markInconclusive(known.KindInvalidSetup, err)
	} else {
		p.verdict.endCheck(step.label, err)
	}
}
