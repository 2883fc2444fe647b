package simtest

import (
	"cmp"
	"fmt"
	"slices"

	"ordeal/cluster/simtest/internal/checks"
	"ordeal/cluster/simtest/internal/knobs"
	"ordeal/cluster/simtest/internal/steps"
	"ordeal/cluster/simtest/invariants"
	"ordeal/harness"
	"ordeal/nemesis/fault"
	"ordeal/system/store"
)

// Extend implements harness.Extender. It lists everything that a run does, in order. That is also
// the order in which procs start and subscribe to events, and so is part of the trace hash.
func (sys system) Extend(handle *harness.Handle) harness.Extension {
	r := sys.r
	r.Handle = handle
	r.Observer.Invariants.Health = r.CurrentHealth
	transactions := r.Workload.Transactions
	stopVisits := func() {}
	return harness.Extension{
		Start: harness.Phase{unnamed(r.bootstrap)},
		Load: harness.Phase{
			unnamed(r.Rest.Watch),
			unnamed(func() { checks.ObservePD(r.Run) }),
			unnamed(r.Clients.CoolRegion),
			unnamed(r.startPreemption),
			unnamed(func() { stopVisits = r.Waits.VisitNewRegions() }),
			r.Concurrently(steps.DuringSchedule...),
			r.UnderLoad(steps.AfterSchedule...),
			unnamed(func() { r.Hibernation.SampleHibernation(checks.SampleChaos) }),
		},
		Healed: phaseOf(
			unnamed(r.PD.RestoreMembers),
			unnamed(r.AwaitRepairs),
			unnamed(handle.StopClients),
			unnamed(func() { stopVisits() }),
			unnamed(r.Waits.Check),
			unnamed(r.PD.UndoPDCalls),
			onlyIf(transactions, r.check("expiry of locks", r.Txns.AwaitLocks)),
			onlyIf(transactions && r.Knobs.GCFinishes, r.check("garbage collection", r.Txns.FinishGarbage)),
		),
		Quiet: append(phaseOf(r.quietParts()...),
			unnamed(r.Waits.Stop),
			r.WithoutLoad(steps.Overload),
			// A restart would hide leaks and wrong state in memory from the checks above.
			r.Ending(handle.LeaderRotation()),
			r.Ending(handle.PowerLoss()),
			// These leave the cluster unfit for all earlier parts.
			r.WithoutLoad(steps.SplitLimits),
			r.WithoutLoad(steps.RealSize),
			r.WithoutLoad(steps.Disaster),
		),
		Stopped: []harness.Check{
			unnamed(r.checkHistory),
			unnamed(r.ReportPlacement),
			unnamed(r.Waits.Check),
			unnamed(func() { r.Rest.Check(0 /* recent */) }),
		},
		Availability: r.availability,
		Monitor:      monitor{r},
		Revise:       r.revise,
	}
}

// availability implements harness.Extension.Availability.
func (r *run) availability() harness.Availability {
	a := r.Service.Availability()
	a.Requests = r.Waits.Requests
	return a
}

// quietParts returns the parts of the phase Quiet that precede the ending, with nil for each that
// this run lacks.
//
// To add a check, declare its property with state.NewCheck in package checks, write a method of a
// component there from the primitives of state.Script, and add a row. A check may read and write
// keys as a client does. Code that injects a fault or requests a change of the cluster must be a
// step instead.
func (r *run) quietParts() []harness.Part {
	bounded := r.Config.Bounded()
	fewRegions := r.Config.Regions <= knobs.ManyRegions
	slowChecks := r.Config.HasSlowChecks()
	hibernates := r.Knobs.Store.HibernateTicks > 0
	// The check of wake-ups waits for several renewals of a hibernation, so it is slow unless those are
	// frequent.
	renewsSoon := r.Knobs.Store.HibernateReportTicks < store.DefaultConfig().HibernateReportTicks
	return []harness.Part{
		// The probe follows all requests of the workload, whose scans would otherwise find the
		// probe's keys.
		r.check(probeCheck, r.Service.Probe),
		unnamed(r.checkHistory),
		r.check("quiescence", r.Quiescence.SettleAndCompare),
		onlyIf(bounded && hibernates, r.check("time-to-hibernate", r.Hibernation.AwaitAllHibernate)),
		onlyIf(bounded && hibernates && renewsSoon, r.check("idle-wakes", r.Hibernation.CheckStaysAsleep)),
		onlyIf(bounded && slowChecks, r.check("idle-heartbeats", r.Hibernation.AwaitIdleReports)),
		r.check("hibernation", func() { r.Hibernation.AwaitMostHibernate(checks.SampleEnd) }),
		r.check("pd-removed-members", r.PD.CheckRetired),
		r.WithoutLoad(steps.HealedCalls),
		r.check("pd-compare", func() { r.Observer.ComparePDMembers(r.Cluster) }),
		// This check loads a copy of each node from its disk, and leaves the node running.
		onlyIf(fewRegions, r.check("restart", func() { r.Cluster.CompareMemory(true /* all */) })),
		r.check("compare", func() { r.Observer.Invariants.CheckHashes(r.Cluster.Replicas()) }),
	}
}

// check returns a due check. f reports its violations to the run. It calls Skip if the cluster has
// no suitable region or store, and CutShort if it cannot reach a result.
func (r *run) check(name string, f func()) harness.Check {
	return harness.Check{Name: name, Run: func() error { return r.Perform(f) }}
}

// unnamed returns a part that only calls f, and that the summary does not list as a check.
func unnamed(f func()) harness.Check {
	return harness.Check{Run: func() error {
		f()
		return nil
	}}
}

// onlyIf returns part if it applies to the run, and nil otherwise.
func onlyIf(applies bool, part harness.Part) harness.Part {
	if !applies {
		return nil
	}
	return part
}

// phaseOf returns the parts that are not nil.
func phaseOf(parts ...harness.Part) harness.Phase {
	return slices.DeleteFunc(parts, func(part harness.Part) bool { return part == nil })
}

// revise completes a generated plan, or checks a given one.
func (r *run) revise(draft *harness.Draft) error {
	if r.Config.Join > 0 && !draft.Given {
		draft.Schedule = append(draft.Schedule, r.Joining.PDFaults(draft.Rand, draft.Nemesis)...)
	}
	r.Plan = draft.Plan
	r.episodes = draft.Episodes
	r.Knobs.Late = r.Plan.LateMessageMax()
	r.Observer.Invariants.Limits = r.Knobs.LivenessLimits()
	if !draft.Given {
		return nil
	}
	return cmp.Or(rejectPDSteps(r.Plan), r.checkConditions())
}

// checkConditions rejects a handwritten schedule with a condition that can never hold.
// Such a fault would never be injected, and the run would pass without testing anything.
func (r *run) checkConditions() error {
	for _, e := range r.Plan.Entries() {
		if w, ok := e.Fault.(fault.When); ok {
			if why := fault.UnsupportedCondition(w.Cond, r.Cluster); why != "" {
				return fmt.Errorf("schedule: %v: %s", e, why)
			}
		}
	}
	return nil
}

// bootstrap starts the cluster, and ends the run if that fails.
func (r *run) bootstrap() {
	r.CountChecks(checks.Starts, 1)
	if err := r.start(); err != nil {
		r.Violate(checks.Starts, "%v", err)
		r.Handle.End()
		return
	}
	r.Hibernation.AwaitMostHibernate(checks.SampleStart)
}

// probeCheck is the name of the probe among the due checks.
const probeCheck = "probe of all regions"

// checkHistory checks the history and the log positions of its responses, once.
func (r *run) checkHistory() {
	if history := r.Handle.History(); history != nil && r.logOrder.Verdict == "" {
		r.logOrder, r.logOrderCount = invariants.CheckLogOrder(history, r.Observer.Invariants)
	}
}
