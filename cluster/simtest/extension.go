package simtest

import (
	"errors"
	"slices"

	"ordeal/checker"
	"ordeal/cluster/invariants"
	"ordeal/cluster/simtest/knobs"
	"ordeal/harness"
)

// Extend implements harness.Extender.
func (sys system) Extend(handle *harness.Handle) harness.Extension {
	r := sys.r
	r.handle = handle
	return harness.Extension{Steps: r.stepKinds(), Checks: r.harnessChecks(), Monitor: monitor{r}, Revise: r.revise}
}

// revise completes a generated plan, or checks a given one.
func (r *run) revise(draft *harness.Draft) error {
	if r.cfg.Join > 0 && !draft.Given {
		draft.Schedule = append(draft.Schedule, r.joining.pdFaults(draft.Rand, draft.Families)...)
	}
	r.plan = draft.Plan
	r.episodes = draft.Episodes
	// A delayed message can keep a follower from noticing that its leader is gone.
	r.observer.inv.Limits.WakeUp += r.plan.Schedule.MessageDelayMax()
	if !draft.Given {
		return nil
	}
	return r.checkConditions()
}

// harnessChecks returns everything that the run does apart from its plan.
//
// The order within each phase is the order in which procs start and subscribe to events, and so is
// part of the trace hash.
func (r *run) harnessChecks() (all []harness.Check) {
	due := func(at harness.Phase, name string, check func()) {
		all = append(all, harness.Check{Name: name, At: at, Run: func() error { return r.perform(check) }})
	}
	// An unnamed check has no result.
	unnamed := func(at harness.Phase, f func()) {
		all = append(all, harness.Check{At: at, Run: func() error {
			f()
			return nil
		}})
	}
	selected := func(at harness.Phase, phases []phase) {
		for _, p := range phases {
			if p.selected {
				due(at, p.name, p.run)
			}
		}
	}

	unnamed(harness.Starting, r.bootstrap)
	unnamed(harness.ClientsStarted, r.pd.observePD)
	unnamed(harness.ClientsStarted, r.clients.coolRegion)
	unnamed(harness.FaultsEnded, r.endChaos)
	unnamed(harness.Healed, r.restorePD)
	unnamed(harness.Drained, r.pd.undoPDCalls)
	if r.workload.Transactions {
		due(harness.Drained, "expiry of locks", r.txns.awaitLocks)
	}
	if r.workload.Transactions && r.knobs.GCFinishes {
		due(harness.Drained, "garbage collection", r.txns.finishGarbage)
	}
	all = append(all,
		harness.Check{Name: probeCheck, At: harness.Drained, Run: r.probeEarly},
		harness.Check{Name: probeCheck, At: harness.Quiescent, Run: r.probeLate},
	)
	unnamed(harness.Quiescent, r.checkHistory)
	due(harness.Quiescent, "quiescence", r.quiescence.settleAndCompare)
	selected(harness.Quiescent, r.idlePhases())
	selected(harness.Stepped, r.closingPhases())
	unnamed(harness.Checked, r.checkHistory)
	unnamed(harness.Checked, r.reportPlacement)
	return all
}

// bootstrap starts the cluster, and ends the run if that fails.
func (r *run) bootstrap() {
	if err := r.start(); err != nil {
		r.violate(checkStarts, "%v", err)
		r.handle.End()
		return
	}
	r.hibernation.awaitMostHibernate(SampleStart)
}

// endChaos follows the faults of the workload.
func (r *run) endChaos() {
	r.hibernation.sampleHibernation(SampleChaos)
	// The time limits of the remaining checks assume a reliable network.
	r.w.SetNet(knobs.QuietNet())
}

// restorePD adds the members that faults have removed from PD. Healing restores only nodes, links and
// disks.
func (r *run) restorePD() {
	if r.cluster.NeedsPDRepair() {
		r.pd.completePD()
	}
}

// probeCheck is the name of the probe among the due checks.
const probeCheck = "probe of all regions"

// errProbePostponed is the result of a probe that has yet to run.
var errProbePostponed = errors.New("the run ended before it")

// probeEarly performs the probe before the final reads, and ends the run unless all regions serve.
//
// It postpones the probe if its writes could repair a cold region before that is read. It cannot do so
// if a region waits for a snapshot, because only the probe allows for slow ones.
func (r *run) probeEarly() error {
	r.probeResult = errProbePostponed
	if r.clients.cold != nil && !quorumNeedsSnapshot(r.cluster.Peers(nil)) {
		return r.probeResult
	}
	r.probeResult = r.perform(func() {
		if serves := r.prober.probe(); !serves {
			r.handle.End()
		}
	})
	return r.probeResult
}

// probeLate performs a postponed probe, and returns the result of the probe in any case.
func (r *run) probeLate() error {
	if errors.Is(r.probeResult, errProbePostponed) {
		r.probeResult = r.perform(func() { r.prober.probe() })
	}
	return r.probeResult
}

// checkHistory checks the history and the log positions of its responses, once.
func (r *run) checkHistory() {
	if history := r.handle.History(); history != nil && r.logOrder.Verdict == "" {
		r.logOrder, r.logOrderCount = invariants.CheckLogOrder(history, r.observer.inv)
	}
}

// reportPlacement adds the first violation by PD's operators to the verdict, if there is one. The
// harness then starts no further step.
func (r *run) reportPlacement() {
	if p := r.observer.placement; len(p.violations) > 0 && !r.reportedPlacement {
		r.reportedPlacement = true
		r.handle.Violate(p.violations[0])
	}
}

// monitor implements harness.Monitor with the invariants.
type monitor struct{ r *run }

// Poll implements harness.Monitor.
func (m monitor) Poll() {
	m.r.pollInvariants()
	m.r.reportPlacement()
}

// Result implements harness.Monitor. It includes the check of the log order, once that has run.
func (m monitor) Result() checker.Result {
	result := m.r.observer.inv.Result()
	if order := m.r.logOrder; order.Verdict == checker.FAIL {
		result.Verdict = checker.FAIL
		result.Violations = slices.Concat(result.Violations, order.Violations)
		result.Reasons = slices.Concat(result.Reasons, order.Reasons)
	}
	return result
}

// CheckCounts implements harness.Monitor.
func (m monitor) CheckCounts() []checker.CheckCount { return m.r.listChecks() }
