package harness

import (
	"fmt"
	"slices"

	"ordeal/checker"
	"ordeal/harness/known"
	"ordeal/harness/runs"
	"ordeal/nemesis"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
	"ordeal/workloads"
	"ordeal/world"
)

// A run without a violation has passed only if it could have found one. The rules in this file make
// a run INCONCLUSIVE if its clients have done too little. Its faults may all miss by chance, which only
// a search can distinguish from a weak test.

// checkStrength makes the run INCONCLUSIVE if no operation succeeded, and weak if no fault took effect or
// a requested upgrade did not begin. stoppedEarly is set if the run was stopped at its first violation.
func (vd *verdict) checkStrength(rec *record, stoppedEarly bool) {
	if stoppedEarly && vd.worst == checker.FAIL {
		vd.reasons = append(vd.reasons,
			fmt.Sprintf("the run was stopped at %s, after the first violation", checker.Clock(vd.env.Now())))
	}
	if vd.panicked || stoppedEarly {
		return // the run was incomplete
	}
	if rec.cfg.Script != nil && vd.worst == checker.FAIL {
		return // a shrunk run has few operations and faults on purpose
	}
	if rec.counts().Ok == 0 && rec.cfg.Script == nil {
		vd.markInconclusive(known.KindNoOperations, nil)
	}
	for _, t := range rec.traffic {
		vd.checkProgress(rec, t)
	}
	if rec.missedUpgrade() {
		vd.warn(runs.WeakRun + known.KindNoUpgrade)
	}
	if rec.lacksFaults() {
		vd.warn(runs.WeakRun + known.KindNoFaults)
	}
}

// checkProgress reports a workload whose history is too poor to show a violation.
func (vd *verdict) checkProgress(rec *record, t *traffic) {
	if t.history == nil {
		return
	}
	if rec.counts().Ok > 0 && rec.hadNoFaults() {
		if err := neverSucceeded(t.history); err != nil {
			vd.markInconclusive(known.KindInvalidSetup, err)
		}
	}
	if slices.ContainsFunc(t.history.Ops, func(o checker.Op) bool { return o.ErrKind == checker.NoUpdates }) {
		vd.markInconclusive(known.KindInvalidSetup, fmt.Errorf("workload %s: %w; implement workloads.Partial, "+
			"so that -workload=all omits it", t.Load.Name, workloads.ErrNoUpdates))
	}
	if rec.counts().Ok > 0 && t.history.Count().Ok == 0 && rec.cfg.Script == nil {
		vd.markInconclusive(known.KindNoOperations, fmt.Errorf("workload %s", t.Load.Name))
	}
}

// essentialKinds lists the operations without which their workloads test nothing. Others may be
// unsupported, or fail by design.
var essentialKinds = []checker.OpKind{checker.Put, checker.Enqueue, checker.Ack, checker.Send, checker.Append}

// attemptsMin is the number of failures from which an operation counts as never succeeding.
const attemptsMin = 10

// noFaults is the value of Config.Nemesis for a run without faults.
const noFaults = "none"

// neverSucceeded returns an error if an essential kind of operation has always failed. In a run
// without faults, that indicates a mistake in the client.
func neverSucceeded(h *checker.History) error {
	succeeded := map[checker.OpKind]bool{}
	errs := map[checker.OpKind][]string{}
	for _, op := range checker.Each(h) {
		if op.Outcome == checker.Ok || op.ErrKind == checker.Unconfirmed {
			succeeded[op.Kind] = true
		} else {
			errs[op.Kind] = append(errs[op.Kind], op.Err)
		}
	}
	for _, kind := range essentialKinds {
		if !succeeded[kind] && len(errs[kind]) >= attemptsMin {
			return fmt.Errorf("every %s failed without any fault, most often with %.200q; check the client",
				kind, checker.MostFrequent(errs[kind]))
		}
	}
	return nil
}

// lacksFaults reports whether the run was meant to have faults, but none has taken effect. The
// faults of steps count only if the schedule has none.
func (rec *record) lacksFaults() bool {
	if len(rec.plan.Schedule) > 0 {
		return !slices.ContainsFunc(rec.faults(), rec.fulfillsSchedule)
	}
	wantsFaults := len(rec.plan.whole.Entries()) > 0 || (!rec.plan.given && rec.cfg.Nemesis != noFaults)
	hadEffect := func(f world.FaultRecord) bool { return f.IsFault() && !f.Inert() }
	return wantsFaults && !slices.ContainsFunc(rec.faults(), hadEffect)
}

// fulfillsSchedule reports whether r is a fault of the plan's schedule that has taken effect. Most
// plans have an unreliable network or slowdowns, which do not make up for their other faults.
func (rec *record) fulfillsSchedule(r world.FaultRecord) bool {
	schedule := rec.plan.whole.Schedule
	if r.Step == nemesis.StartStep {
		schedule = rec.plan.whole.Start
	}
	if !r.TookEffect || r.Step > 0 || r.Entry == fault.NoEntry || r.Entry >= len(schedule) {
		return false
	}
	f := schedule[r.Entry].Fault
	if catalog.IsSlowdown(f) {
		isOther := func(e fault.Entry) bool { return !catalog.IsSlowdown(e.Fault) }
		return !slices.ContainsFunc(rec.plan.Schedule, isOther)
	}
	return !catalog.IsMessageFault(f) || catalog.IsSingleMessage(f)
}

// missedUpgrade reports whether the system has a new version that no node has received.
func (rec *record) missedUpgrade() bool {
	if _, ok := target.As[target.Upgrades](rec.env.target); !ok {
		return false
	}
	for fault, r := range rec.env.table.All {
		if r.TookEffect && (nemesis.Schedule{{Fault: fault}}).HasUpgrade() {
			return false
		}
	}
	return true
}
