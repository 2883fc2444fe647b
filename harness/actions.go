package harness

import (
	"cmp"
	"fmt"
	"slices"
	"sync" //tidy:sync the steps of a real system record from procs that run in parallel

	"ordeal/checker"
	"ordeal/internal/xslices"
	"ordeal/nemesis/fault"
	"ordeal/world"
)

// actionsMax bounds the actions that a run records one by one.
const actionsMax = 20_000

// actionLog holds the actions of all steps of a run. It is safe for concurrent use.
type actionLog struct {
	// now reads the run's clock.
	now func() world.Time

	// mu guards the fields below.
	mu sync.Mutex
	// actions lists the first actionsMax actions in the order of their start.
	actions []world.FaultRecord
	// dropped counts the later ones.
	dropped int
	// deferred holds the arguments of RecordLater.
	deferred []func() []world.FaultRecord
}

// Record records an action of the step that begins now. f needs a Description that starts with a
// verb, and a Variant if it is a fault. The action counts as having taken effect, unless f.Unknown
// is set or the caller passes another outcome to end. Both functions are safe for concurrent use.
func (r *StepRun) Record(f world.FaultRecord) (end func(outcome checker.Outcome, evidence string)) {
	if r.log == nil {
		return func(checker.Outcome, string) {}
	}
	return r.log.add(r.attribute(f))
}

// RecordStop is like Record, for an action that is about to stop nodes. The record shows for how
// long each of them is down.
func (r *StepRun) RecordStop(f world.FaultRecord, nodes ...world.NodeID) {
	if r.injector != nil {
		r.Injector().RecordStop(f, nodes...)
	}
}

// RecordLater is for a step with so many actions that describing all of them would slow down each
// run. list returns them with their times. It is called after the system has stopped, and only if
// the run is not OK or writes a report. These actions must not be faults, because they are not
// counted.
func (r *StepRun) RecordLater(list func() []world.FaultRecord) {
	if r.log == nil {
		return
	}
	r.log.mu.Lock()
	defer r.log.mu.Unlock()
	r.log.deferred = append(r.log.deferred, func() []world.FaultRecord { return xslices.Map(list(), r.attribute) })
}

// attribute returns f as an action of the step.
func (r *StepRun) attribute(f world.FaultRecord) world.FaultRecord {
	f.Kind = cmp.Or(fault.FamilyOf(f.Variant), f.Kind)
	f.Step = r.position
	f.StepName = r.Name
	f.Entry = fault.NoEntry
	return f
}

// add implements StepRun.Record and Testbed.Record.
func (l *actionLog) add(f world.FaultRecord) (end func(checker.Outcome, string)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.actions) >= actionsMax && f.Lost == "" { // a loss may decide whether a failure is known
		l.dropped++
		return func(checker.Outcome, string) {}
	}
	f.AtS = l.now().Seconds()
	f.HealS = f.AtS
	f.TookEffect = !f.Unknown
	dateImpairments(&f)
	i := len(l.actions)
	l.actions = append(l.actions, f)
	return func(outcome checker.Outcome, evidence string) {
		l.mu.Lock()
		defer l.mu.Unlock()
		f := &l.actions[i]
		f.HealS = l.now().Seconds()
		dateImpairments(f)
		f.Evidence = evidence
		f.TookEffect = outcome == checker.Ok
		f.Unknown = outcome == checker.Unknown
	}
}

// dateImpairments makes the impairments of an action last as long as the action.
func dateImpairments(f *world.FaultRecord) {
	for i := range f.Impairments {
		f.Impairments[i].FromS, f.Impairments[i].ToS = f.AtS, f.HealS
	}
}

// list returns the actions in the order of their start, without those of RecordLater.
func (l *actionLog) list() []world.FaultRecord {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.actions)
}

// withDeferred adds the actions of RecordLater to the records of the run.
func (l *actionLog) withDeferred(all []world.FaultRecord) []world.FaultRecord {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, list := range l.deferred {
		all = append(all, list()...)
	}
	return sortedByStart(all)
}

// sortedByStart sorts records in place, and returns them.
func sortedByStart(all []world.FaultRecord) []world.FaultRecord {
	slices.SortStableFunc(all, func(a, b world.FaultRecord) int { return cmp.Compare(a.AtS, b.AtS) })
	return all
}

// warnings returns a warning if the log is incomplete.
func (l *actionLog) warnings() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.dropped == 0 {
		return nil
	}
	return []string{fmt.Sprintf("too many actions: the last %d were not recorded", l.dropped)}
}
