package simtest

import (
	"errors"
	"fmt"

	"ordeal/cluster/invariants"
	"ordeal/cluster/simtest/internal/checks"
	"ordeal/harness"
	"ordeal/nemesis"
)

// Extend implements harness.Extender.
func (sys system) Extend(handle *harness.Handle) harness.Extension {
	r := sys.r
	r.Handle = handle
	return harness.Extension{Steps: r.StepKinds(), Checks: r.harnessChecks(), Monitor: monitor{r}, Revise: r.revise}
}

// revise completes a generated plan, or checks a given one.
func (r *run) revise(draft *harness.Draft) error {
	if r.Config.Join > 0 && !draft.Given {
		draft.Schedule = append(draft.Schedule, r.Joining.PdFaults(draft.Rand, draft.Nemesis)...)
	}
	r.Plan = draft.Plan
	r.episodes = draft.Episodes
	r.Knobs.Late = r.Plan.LateMessageMax()
	r.Observer.Invariants.Limits = r.Knobs.LivenessLimits()
	// A delayed message can keep a follower from noticing that its leader is gone.
	r.Observer.Invariants.Limits.WakeUp += r.Plan.Schedule.MessageDelayMax()
	if !draft.Given {
		return nil
	}
	return r.checkConditions()
}

// checkConditions rejects a handwritten schedule with a condition that can never hold.
// Such a fault would never be injected, and the run would pass without testing anything.
func (r *run) checkConditions() error {
	for _, e := range r.Plan.Entries() {
		if w, ok := e.Fault.(nemesis.When); ok {
			if why := w.Cond.UnsupportedReason(r.Cluster); why != "" {
				return fmt.Errorf("schedule: %v: %s", e, why)
			}
		}
	}
	return nil
}

// harnessChecks returns everything that the run does apart from its plan.
//
// The order within each phase is the order in which procs start and subscribe to events, and so is
// part of the trace hash.
func (r *run) harnessChecks() (all []harness.Check) {
	due := func(at harness.Phase, name string, check func()) {
		all = append(all, harness.Check{Name: name, At: at, Run: func() error { return r.Perform(check) }})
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
	unnamed(harness.ClientsStarted, func() { checks.ObservePD(r.Run) })
	unnamed(harness.ClientsStarted, r.Clients.CoolRegion)
	unnamed(harness.FaultsEnded, r.endChaos)
	unnamed(harness.Recovered, r.restorePD)
	unnamed(harness.Recovered, r.PD.UndoPDCalls)
	unnamed(harness.Healed, r.restorePD)
	unnamed(harness.Healed, r.AwaitRepairs)
	unnamed(harness.Drained, r.PD.UndoPDCalls)
	if r.Workload.Transactions {
		due(harness.Drained, "expiry of locks", r.Txns.AwaitLocks)
	}
	if r.Workload.Transactions && r.Knobs.GCFinishes {
		due(harness.Drained, "garbage collection", r.Txns.FinishGarbage)
	}
	all = append(all,
		harness.Check{Name: probeCheck, At: harness.Drained, Run: r.probeEarly},
		harness.Check{Name: probeCheck, At: harness.Quiescent, Run: r.probeLate},
	)
	unnamed(harness.Quiescent, r.checkHistory)
	due(harness.Quiescent, "quiescence", r.Quiescence.SettleAndCompare)
	selected(harness.Quiescent, r.idlePhases())
	selected(harness.Stepped, r.closingPhases())
	unnamed(harness.Checked, r.checkHistory)
	unnamed(harness.Checked, r.ReportPlacement)
	return all
}

// bootstrap starts the cluster, and ends the run if that fails.
func (r *run) bootstrap() {
	if err := r.start(); err != nil {
		r.Violate(checks.Starts, "%v", err)
		r.Handle.End()
		return
	}
	r.Hibernation.AwaitMostHibernate(checks.SampleStart)
}

// endChaos follows the faults of the workload.
func (r *run) endChaos() {
	r.Hibernation.SampleHibernation(checks.SampleChaos)
}

// restorePD adds the members that faults have removed from PD. Healing restores only nodes, links and
// disks.
func (r *run) restorePD() {
	if r.Cluster.NeedsPDRepair() {
		r.PD.CompletePD()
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
//
// With -checks=history, the probe only waits for the regions, and the final reads follow in any case.
func (r *run) probeEarly() error {
	isMuted := r.Handle.Config().Checks == harness.HistoryChecks
	r.probeResult = errProbePostponed
	if r.Clients.Cold != nil && !checks.QuorumNeedsSnapshot(r.Cluster.Peers(nil)) {
		if isMuted {
			return harness.Inapplicable("only histories are checked")
		}
		return r.probeResult
	}
	r.probeResult = r.Perform(func() {
		if serves := r.Prober.Probe(); !serves && !isMuted {
			r.Handle.End()
		}
	})
	return r.probeResult
}

// probeLate performs a postponed probe, and returns the result of the probe in any case.
func (r *run) probeLate() error {
	if errors.Is(r.probeResult, errProbePostponed) {
		r.probeResult = r.Perform(func() { r.Prober.Probe() })
	}
	return r.probeResult
}

// checkHistory checks the history and the log positions of its responses, once.
func (r *run) checkHistory() {
	if history := r.Handle.History(); history != nil && r.logOrder.Verdict == "" {
		r.logOrder, r.logOrderCount = invariants.CheckLogOrder(history, r.Observer.Invariants)
	}
}
