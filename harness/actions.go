package harness

import (
	"cmp"
	"fmt"
	"slices"
	"sync" //tidy:sync the steps of a real system record from procs that run in parallel

	"ordeal/checker/report"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// Action is one thing that a step did to the system, such as a crash or a request.
type Action = report.Action

// actionsMax bounds the actions that a run records one by one.
const actionsMax = 20_000

// actionLog holds the actions of all steps of a run. It is safe for concurrent use.
type actionLog struct {
	// now reads the run's clock.
	now func() world.Time

	// mu guards the fields below.
	mu sync.Mutex
	// actions lists the first actionsMax actions in the order of their start.
	actions []Action
	// dropped counts the later ones.
	dropped int
	// deferred holds the arguments of RecordLater.
	deferred []func() []Action
}

// ActionResult is the result of an action that has ended.
type ActionResult struct {
	// Text describes the response to a request.
	Text string
	// Inert is set if the action has certainly changed nothing.
	Inert bool
	// Unknown is set if the action is a request that may or may not have been executed.
	Unknown bool
}

// Record records an action that begins now. It sets the fields At, Step and StepName. The caller
// may call end once the action has a result. Both functions are safe for concurrent use.
func (r *StepRun) Record(a Action) (end func(ActionResult)) {
	if r.log == nil {
		return func(ActionResult) {}
	}
	return r.log.add(r.attribute(a))
}

// RecordLater is for a step with so many actions that describing all of them would slow down each
// run. list returns them with their times. It is called after the system has stopped, and only if the
// run is not OK or writes a report. These actions must not be faults, because they are not counted.
func (r *StepRun) RecordLater(list func() []Action) {
	if r.log == nil {
		return
	}
	r.log.mu.Lock()
	defer r.log.mu.Unlock()
	r.log.deferred = append(r.log.deferred, func() []Action { return xslices.Map(list(), r.attribute) })
}

// attribute returns a as an action of the step.
func (r *StepRun) attribute(a Action) Action {
	a.Step = r.position
	a.StepName = r.Name
	return a
}

// add implements StepRun.Record.
func (l *actionLog) add(a Action) (end func(ActionResult)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.actions) == actionsMax {
		l.dropped++
		return func(ActionResult) {}
	}
	a.At = l.now()
	i := len(l.actions)
	l.actions = append(l.actions, a)
	return func(result ActionResult) {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.actions[i].Ended = l.now()
		l.actions[i].Result = result.Text
		l.actions[i].Inert = result.Inert
		l.actions[i].Unknown = result.Unknown
	}
}

// list returns the actions in the order of their start. It includes those of RecordLater if all is
// set.
func (l *actionLog) list(all bool) []Action {
	l.mu.Lock()
	defer l.mu.Unlock()
	actions := slices.Clone(l.actions)
	if !all {
		return actions
	}
	for _, list := range l.deferred {
		actions = append(actions, list()...)
	}
	slices.SortStableFunc(actions, func(a, b Action) int { return cmp.Compare(a.At, b.At) })
	return actions
}

// hasFault reports whether an action of a family that matches may have had an effect.
func (l *actionLog) hasFault(matches func(family string) bool) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.ContainsFunc(l.actions, func(a Action) bool { return isFault(a) && matches(a.Family) })
}

// anyFamily matches every family.
func anyFamily(string) bool { return true }

// warnings returns a warning if the log is incomplete.
func (l *actionLog) warnings() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.dropped == 0 {
		return nil
	}
	return []string{fmt.Sprintf("too many actions: the last %d were not recorded", l.dropped)}
}

// isFault reports whether an action belongs to a fault family, and may have had an effect.
func isFault(a Action) bool { return a.Family != "" && !a.Inert }

// FaultActions returns the actions that belong to a fault family, except those that had no effect.
// Faults does not include them.
func (s *Summary) FaultActions() []Action {
	return xslices.Filter(s.Actions, isFault)
}
