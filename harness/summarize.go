package harness

import (
	"fmt"
	"slices"

	"ordeal/checker"
	"ordeal/internal/cputime"
)

// summary returns the outcome of the run so far.
func (res *results) summary() *Summary {
	times := Times{
		FaultsStart: res.record.faultsStart,
		FaultsEnd:   res.record.faultsEnd,
		Failure:     res.triage.failureTime(),
	}
	sum := &Summary{
		Workload:    res.record.main().Load.Name,
		Seed:        res.cfg.Seed,
		Config:      res.cfg,
		Verdict:     res.verdict.worst,
		Reasons:     res.triage.reasons(),
		Due:         slices.Clone(res.verdict.due),
		Checks:      res.verdict.checkCounts(),
		Kind:        res.triage.mainKind(),
		Failures:    res.triage.failures(),
		Times:       times,
		Ops:         res.record.counts(),
		Faults:      res.record.faults(),
		Messages:    res.record.affectedMessages(),
		Stages:      res.record.stages.list(),
		VirtualS:    res.env.Now().Seconds(),
		WallS:       sinceWall(res.record.stages.began).Seconds(),
		ProcessorS:  (cputime.Self() - res.record.startUsage).Seconds(),
		RunDir:      res.cfg.Out,
		Schedule:    res.record.plan.String(),
		Unavailable: res.record.plan.unavailable,
		Supported:   res.supported,
		Usages:      res.record.plan.usages,
		Ineffective: res.record.ineffectiveFaults(),
		Available:   res.record.plan.available,
		Warnings:    slices.Concat(res.verdict.warnings, res.record.actions.warnings()),
		Explained:   res.verdict.explained,
		Reads:       res.verdict.histories.reads,
	}
	if sum.Verdict != checker.OK {
		sum.Faults = res.record.actions.withDeferred(sum.Faults)
	}
	sum.Changes, sum.Unobserved = res.record.countChanges()
	sum.Outage, sum.MajorityOutage = res.record.longestOutages()
	sum.FailedIn = sum.failedStage()
	if res.triage.reported().Load.Transactions {
		sum.Consistency = res.verdict.histories.level.String()
	}
	if res.env.sim != nil {
		sum.Events = res.env.sim.Events()
		sum.TraceHash = fmt.Sprintf("%016x", res.env.sim.TraceHash())
	}
	if failures := res.triage.violations(); len(failures) > 0 {
		sum.Headline = failures[0].Title()
		sum.Stack = failures[0].Stack
		sum.Focus = res.focusOf(&failures[0])
	}
	if script := res.recordedScript(); script != nil && len(script.Lines) <= scriptLinesMax {
		sum.Script = script
	}
	if res.cfg.Wall {
		sum.HistoryHash = res.record.historyHash() // the clock may be that of a simulated process
	}
	if own, ok := res.cfg.System.(Reporter); ok {
		own.AddToSummary(sum)
	}
	return sum
}
