package harness

import (
	"cmp"
	"fmt"
	"slices"

	"ordeal/checker"
	"ordeal/checker/availability"
	"ordeal/harness/known"
	"ordeal/harness/runs"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// verdict collects the results of all checks of a run: which are due, which have finished, and what
// they have found. It does not rank or explain the violations; see known.Triage.
type verdict struct {
	// env dates the violations.
	env *environment
	// histories checks the operations of the clients.
	histories *historyChecker
	// monitor is nil unless the system has one.
	monitor Monitor

	// muted is set if only histories and panics count; see runs.HistoryChecks.
	muted bool
	// worst is the verdict so far. It never improves.
	worst checker.Verdict
	// reasons explains worst, in the order of discovery.
	reasons []string
	// restated is as in checker.Result.
	restated []string
	// kind is the first cause of a verdict of INCONCLUSIVE.
	kind string
	// warnings become Summary.Warnings.
	warnings []string
	// gaps becomes Summary.Gaps.
	gaps []runs.Gap
	// due lists the checks that the run must finish, in the order of their declaration.
	due []checker.DueCheck

	// recorded lists the violations other than those of histories and monitor, in order.
	recorded []checker.Violation
	// reports counts the calls of add, including the muted ones.
	reports int
	// announced is set once a check has returned ErrViolated. The violation may be an incident,
	// which arrives only after the system has stopped.
	announced bool
	// repeatedIncidents holds the incidents that recorded omits, because it has one of their kind.
	repeatedIncidents []checker.Violation
	// excused becomes Summary.Excused.
	excused map[string]int
	// outage becomes Summary.Outage.
	outage availability.Outage
	// waits becomes runs.UnderLoad.Waits.
	waits map[world.ChangeKind]runs.Waits
	// assertions lists the assertions of the nodes.
	assertions []checker.CheckCount
	// counted lists the properties that steps of the harness have checked.
	counted []checker.CheckCount

	// panicked is set if a panic ended the run. The world may then be inconsistent.
	panicked bool
	// stack is the stack of that panic.
	stack string
	// notes is the text of runs.CrashFile; "" for no such file.
	notes string
}

// newVerdict returns the verdict of a run that has not begun.
func newVerdict(env *environment, histories *historyChecker) *verdict {
	return &verdict{env: env, histories: histories, worst: checker.OK}
}

// mutedWarning is the warning of a run that has only runs.HistoryChecks.
const mutedWarning = "only histories and panics were checked: the run has -checks=" + runs.HistoryChecks

// add calls addUnmuted, unless only histories and panics count.
func (vd *verdict) add(v *checker.Violation) {
	vd.reports++
	if !vd.muted {
		vd.addUnmuted(v)
	}
}

// addUnmuted records a violation and sets the verdict to FAIL. If v.At is 0, the violation occurs
// at the current time.
func (vd *verdict) addUnmuted(v *checker.Violation) {
	dated := *v
	dated.At = cmp.Or(v.At, vd.env.Now())
	vd.fail(v.Message)
	vd.recorded = append(vd.recorded, dated)
}

// fail sets the verdict to FAIL, with the message of a violation as a reason.
func (vd *verdict) fail(message string) {
	vd.worst = checker.FAIL
	vd.reasons = append(vd.reasons, message)
	vd.restated = append(vd.restated, message)
}

// violate records a violation of p at the current time.
func (vd *verdict) violate(p checker.Property, format string, args ...any) {
	vd.add(p.Violation(format, args...))
}

// warn adds warnings to the summary.
func (vd *verdict) warn(warnings ...string) { vd.warnings = append(vd.warnings, warnings...) }

// monitored returns the violations that the monitor has found.
func (vd *verdict) monitored() []checker.Violation {
	if vd.monitor == nil {
		return nil
	}
	return vd.monitor.Result().Violations
}

// violations returns all violations so far.
func (vd *verdict) violations() []checker.Violation {
	return slices.Concat(vd.histories.result.Violations, vd.monitored(), vd.recorded)
}

// violated reports whether a violation has been found so far, even if worst does not yet show it.
func (vd *verdict) violated() bool {
	hasFailed := vd.worst == checker.FAIL || vd.announced
	return hasFailed || len(vd.histories.result.Violations) > 0 || len(vd.monitored()) > 0
}

// merge merges a result into the run's verdict, keeping the worse, and appends its reasons.
func (vd *verdict) merge(r checker.Result) {
	vd.worst = checker.Worst(vd.worst, r.Verdict)
	vd.reasons = append(vd.reasons, r.Reasons...)
	vd.restated = append(vd.restated, r.Restated...)
}

// markInternal records an error of the harness, which makes the verdict at best INCONCLUSIVE.
func (vd *verdict) markInternal(reason string) {
	vd.kind = known.KindInternal
	vd.merge(checker.Result{Verdict: checker.INCONCLUSIVE})
	vd.reasons = slices.Insert(vd.reasons, 0, fmt.Sprintf("%v: %s", runs.ErrInternal, reason))
}

// markInconclusive makes the verdict at best INCONCLUSIVE. cause, if not nil, is added to the
// reason.
func (vd *verdict) markInconclusive(kind string, cause error) {
	if vd.worst == checker.OK {
		vd.worst = checker.INCONCLUSIVE
		vd.kind = kind
	}
	reason := kind
	if cause != nil {
		reason += ": " + cause.Error()
	}
	vd.reasons = append(vd.reasons, reason)
}

// Client-visible properties that are checked for every system.
var (
	linearizabilityProperty = checker.Property{
		Title: "linearizability",
		Text:  "Each operation on a key appears to take effect atomically between its invocation and its response.",
	}
	consistencyProperty = checker.Property{
		Title: "consistency",
		Text:  "The history satisfies the requested isolation level or read consistency level.",
	}
	scanProperty = checker.Property{
		Title: checker.ScanForm,
		Text:  "A scan returns only keys in its range, in order, without duplicates, and up to its limit.",
	}
)

// checkCounts returns every checked property with the number of times it was evaluated. A count of
// 0 shows that the run did not test the property.
func (vd *verdict) checkCounts() []checker.CheckCount {
	t := vd.histories.record.main()
	scans := 0
	if t.history != nil {
		isScan := func(o checker.Op) bool { return o.Kind == checker.Scan && o.Outcome == checker.Ok }
		scans = xslices.Count(t.history.Ops, isScan)
	}
	all := []checker.CheckCount{
		{Property: linearizabilityProperty, Times: uint64(vd.histories.result.KeysChecked)},
		{Property: scanProperty, Times: uint64(scans)},
	}
	if t.Load.Transactions || vd.histories.reads != "" {
		all[0].Property = consistencyProperty
	}
	if !t.Load.HasClients() {
		all = nil
	}
	if vd.monitor != nil {
		for _, c := range vd.monitor.CheckCounts() {
			c.Invariant = true
			all = append(all, c)
		}
	}
	return slices.Concat(all, vd.counted, vd.assertions)
}

// count records that a step of the harness has evaluated a property n times.
func (vd *verdict) count(p checker.Property, n int) {
	i := slices.IndexFunc(vd.counted, func(c checker.CheckCount) bool { return c.Property == p })
	if i < 0 {
		i = len(vd.counted)
		vd.counted = append(vd.counted, checker.CheckCount{Property: p})
	}
	vd.counted[i].Times += uint64(n)
}
