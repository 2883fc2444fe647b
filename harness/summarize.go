package harness

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"ordeal/checker"
	"ordeal/harness/known"
	"ordeal/internal/cputime"
	"ordeal/internal/xslices"
)

// summary returns the outcome of the run so far.
func (res *results) summary() *Summary {
	res.sortViolations()
	failures := res.triage.Failures()
	background := res.background()
	sum := &Summary{
		Workload:   res.record.main().Load.Name,
		Seed:       res.cfg.Seed,
		Config:     res.cfg,
		Verdict:    res.verdict.worst,
		Reasons:    res.reasons(failures, background),
		Background: background,
		Due:        slices.Clone(res.verdict.due),
		Checks:     res.verdict.checkCounts(),
		Histories:  res.verdict.histories.checked,
		Kind:       res.kind(),
		Failures:   failures,
		Times:      res.times(),
		Ops:        res.record.counts(),
		Successes:  res.record.successesByKind(),
		Faults:     res.record.faults(),
		Messages:   res.record.affectedMessages(),
		Stages:     res.record.stages.list(),
		VirtualS:   res.env.Now().Seconds(),
		WallS:      sinceWall(res.record.stages.began).Seconds(),
		ProcessorS: (cputime.Self() - res.record.startUsage).Seconds(),
		RunDir:     res.cfg.Out,
		Schedule:   res.record.plan.String(),
		Support: Support{
			Unavailable: res.record.plan.unavailable,
			Supported:   res.supported,
			Usages:      res.record.plan.usages,
			Available:   res.record.plan.available,
		},
		Ineffective: res.record.ineffectiveFaults(),
		Warnings:    slices.Concat(res.verdict.warnings, res.record.actions.warnings()),
		Excused:     res.verdict.excused,
		Outage:      res.verdict.outage,
	}
	if sum.Verdict != checker.OK {
		sum.Faults = res.record.actions.withDeferred(sum.Faults)
	}
	sum.Changes, sum.Unobserved = res.record.countChanges()
	sum.LeaderChanges = res.record.countLeaderChanges()
	sum.Overlaps = res.record.countOverlaps()
	sum.FailedIn = sum.failedStage()
	if res.reported().Load.Transactions {
		sum.Consistency = res.verdict.histories.level.String()
	}
	if res.env.sim != nil {
		sum.Events = res.env.sim.Events()
		sum.TraceHash = fmt.Sprintf("%016x", res.env.sim.TraceHash())
	}
	if violations := res.triage.Violations(); len(violations) > 0 {
		sum.Headline = violations[0].Title()
		sum.Stack = violations[0].Stack
		sum.Focus = res.focusOf(&violations[0])
		sum.LatestChanges = res.record.latestChanges(sum.Focus, sum.FailureTime())
		sum.Warnings = append(sum.Warnings, res.clockWarnings(&violations[0], sum)...)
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

// times returns Summary.Times.
func (res *results) times() Times {
	return Times{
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
		PanicSite: PanicSite(res.verdict.stack),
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

// revealHidden adds the omitted violations whose failures differ from those of the listed ones. The
// known failures must have been loaded.
//
// Checks abridge their results: they describe the first incident of each kind, the first few failing
// keys, and one violation per key. That suffices to show that a run has failed, but not that all of
// its failures are known.
func (res *results) revealHidden() error {
	if res.verdict.worst != checker.FAIL {
		return nil
	}
	triage := res.newTriage()
	for _, t := range res.record.traffic {
		if err := res.diagnoseAllKeys(t, triage); err != nil {
			return err
		}
		if err := res.checkBeyondStaleReads(t, triage); err != nil {
			return err
		}
	}
	res.verdict.recorded = triage.AppendDistinct(res.verdict.recorded, res.verdict.repeatedIncidents)
	return nil
}

// diagnoseAllKeys checks an abridged history again without the limits, unless one of its diagnosed
// violations is new.
func (res *results) diagnoseAllKeys(t *traffic, triage *known.Triage) error {
	histories := res.verdict.histories
	isOwn := func(v checker.Violation) bool { return v.Workload == t.Load.Name }
	isNew := func(v checker.Violation) bool { return isOwn(v) && !known.IsUndiagnosed(v) && triage.IsNew(v) }
	if !t.abridged || slices.ContainsFunc(histories.result.Violations, isNew) {
		return nil
	}
	result, err := histories.checkTraffic(t, checker.Options{Engine: histories.engine, AllKeys: true})
	if err != nil {
		return err
	}
	histories.explain(t, &result)
	t.addRequests(result.Violations)

	diagnosed := slices.DeleteFunc(histories.result.Violations, func(v checker.Violation) bool {
		return isOwn(v) && known.IsUndiagnosed(v)
	})
	histories.result.Violations = triage.AppendDistinct(diagnosed, result.Violations)
	return nil
}

// checkBeyondStaleReads checks a history again with stale reads allowed, if it has a stale read and no
// new violation. A system that is known to serve stale reads soon has one on every key, which would hide
// all other anomalies of that key.
func (res *results) checkBeyondStaleReads(t *traffic, triage *known.Triage) error {
	histories := res.verdict.histories
	isOwn := func(v checker.Violation) bool { return v.Workload == t.Load.Name }
	mayBeStale := func(v checker.Violation) bool { return known.MayBeStaleRead(v.Anomaly) }
	own := xslices.Filter(histories.result.Violations, isOwn)
	if !slices.ContainsFunc(own, mayBeStale) || slices.ContainsFunc(own, triage.IsNew) || !t.supportsStaleReads() {
		return nil
	}
	opts := checker.Options{Engine: histories.engine, AllKeys: true, Reads: checker.StaleReads, NameAnomalies: true}
	result, err := histories.checkTraffic(t, opts)
	if err != nil {
		return err
	}
	if result.Undecided {
		res.verdict.warn("known stale reads may hide other anomalies: " + strings.Join(result.Notes(), "; "))
	}
	histories.explain(t, &result)
	t.addRequests(result.Violations)
	histories.result.Violations = triage.AppendDistinct(histories.result.Violations, result.Violations)
	return nil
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
	for _, r := range res.verdict.reasons {
		if r != first.Message && r != first.Title() {
			all = append(all, r)
		}
	}
	return all
}

// background describes the circumstances of the main failure that its steps do not show.
func (res *results) background() []string {
	if len(res.triage.Violations()) > 0 && res.record.hadNoFaults() {
		return []string{"this failure needs no fault: none was injected"}
	}
	return nil
}
