package harness

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"ordeal/checker"
	"ordeal/checker/report"
	"ordeal/harness/known"
	"ordeal/harness/runs"
	"ordeal/internal/cputime"
	"ordeal/internal/xslices"
)

// summary returns the outcome of the run so far.
func (res *results) summary() *runs.Summary {
	res.sortViolations()
	failures := res.triage.Failures()
	background := res.background()
	sum := &runs.Summary{
		Workload:    res.record.main().Load.Name,
		Seed:        res.cfg.Seed,
		Config:      res.cfg.Config,
		Verdict:     res.verdict.worst,
		Reasons:     res.reasons(failures, background),
		Background:  background,
		Due:         slices.Clone(res.verdict.due),
		Checks:      res.verdict.checkCounts(),
		Histories:   res.verdict.histories.checked,
		Kind:        res.kind(),
		Failures:    failures,
		Times:       res.times(),
		Ops:         res.record.counts(),
		Successes:   res.record.successesByKind(),
		Faults:      res.record.faults(),
		Messages:    res.record.affectedMessages(),
		Stages:      res.record.stages.list(),
		VirtualS:    res.env.Now().Seconds(),
		WallS:       sinceWall(res.record.stages.began).Seconds(),
		ProcessorS:  (cputime.Self() - res.record.startUsage).Seconds(),
		RunDir:      res.cfg.Out,
		Schedule:    res.record.plan.String(),
		Unavailable: res.record.plan.unavailable,
		Supported:   res.clients.supported,
		Usages:      res.record.plan.usages,
		Available:   res.record.plan.available,
		Ineffective: res.record.ineffectiveFaults(),
		Gaps:        res.verdict.gaps,
		Warnings:    slices.Concat(res.verdict.warnings, res.record.actions.warnings()),
		Excused:     res.verdict.excused,
		Outage:      res.verdict.outage,
	}
	if sum.Verdict != checker.OK {
		sum.Faults = res.record.actions.withDeferred(sum.Faults)
	}
	sum.Changes, sum.Unobserved = res.record.countChanges()
	sum.Waits = res.verdict.waits
	sum.LeaderChanges = res.record.countLeaderChanges()
	sum.Overlaps = res.record.countOverlaps()
	sum.Interruptions = res.record.countInterruptions()
	sum.FailedIn = failedStage(sum)
	if res.reported().Load.Transactions {
		sum.Consistency = res.verdict.histories.level.String()
	}
	if res.env.sim != nil {
		sum.Events = res.env.sim.Events()
		sum.TraceHash = fmt.Sprintf("%016x", res.env.sim.TraceHash())
	}
	if violations := res.triage.Violations(); len(violations) > 0 {
		res.describeFailure(sum, &violations[0])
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

// describeFailure adds the details of the run's main violation to its summary.
func (res *results) describeFailure(sum *runs.Summary, v *checker.Violation) {
	sum.Headline = v.Title()
	sum.Stack = v.Stack
	sum.Code = res.code()
	page := res.page()
	res.addRegionHistory(&page)
	sum.Focus = report.NewFocus(v, page.Ranges)
	sum.Precursors = page.Precursors()
	sum.LatestChanges = res.record.latestChanges(sum.Focus, sum.FailureTime())
}

// times returns Summary.Times.
func (res *results) times() runs.Times {
	return runs.Times{
		FaultsStart: res.record.faultsStart,
		FaultsEnd:   res.record.faultsEnd,
		Failure:     res.triage.FailureTime(),
	}
}

// newTriage returns the triage of the run so far, before its violations are sorted.
func (res *results) newTriage() *known.Triage {
	return &known.Triage{
		System:    res.loaded.System,
		Version:   res.loaded.Subject.Version,
		Rules:     res.loaded.Known,
		Refuted:   res.loaded.Refuted,
		Workload:  res.loaded.Workload,
		Faults:    res.record.faults(),
		End:       res.env.Now(),
		PanicSite: runs.PanicSite(res.verdict.stack),
		Direct:    res.verdict.recorded,
	}
}

// sortViolations replaces the triage with that of the run so far. It has violations only if the
// verdict is FAIL.
func (res *results) sortViolations() {
	res.triage = new(known.Triage)
	if res.verdict.worst == checker.FAIL {
		res.triage = res.newTriage()
		res.triage.Sort(res.verdict.violations())
	}
}

// kind returns Summary.Kind.
func (res *results) kind() string {
	switch res.verdict.worst {
	case checker.OK:
		return ""
	case checker.FAIL:
		return res.triage.Kind()
	}
	return cmp.Or(res.verdict.kind, known.KindUndecided)
}

// reasons explains a verdict other than OK. It starts with a one-line description of the main
// failure, the check that detected it and its circumstances, followed by all other
// findings.
func (res *results) reasons(failures known.Failures, background []string) []string {
	violations := res.triage.Violations()
	if len(violations) == 0 {
		return append([]string{}, res.verdict.reasons...)
	}
	first := &violations[0]
	documented, refuted := failures.DescribeExcuses()
	all := slices.Concat([]string{first.Title()}, refuted, documented)
	detected := "detected by: " + res.triage.DetectedBy(first)
	if cause := res.triage.Precursor(violations); cause != nil {
		detected += "; first detected by: " + cause.Check
	}
	all = append(all, detected)
	all = append(all, background...)

	// Add the details that the lines above do not already contain.
	if !strings.Contains(first.Title(), first.Detail()) {
		all = append(all, first.Message)
	}
	return append(all, xslices.Difference(res.verdict.reasons, []string{first.Message, first.Title()})...)
}

// background describes the circumstances of the main failure that its steps do not show.
func (res *results) background() []string {
	if len(res.triage.Violations()) > 0 && res.record.hadNoFaults() {
		return []string{"this failure needs no fault: none was injected"}
	}
	return nil
}
