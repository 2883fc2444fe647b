package harness

import (
	"errors"
	"fmt"
	"runtime/debug"
	"slices"

	"ordeal/checker"
	"ordeal/checker/objects"
	"ordeal/checker/revision"
	"ordeal/checker/txn"
	"ordeal/nemesis"
	"ordeal/workloads"
	"ordeal/world/sim"
)

// recoverPanic records the panic that ends the run, if any, and must be deferred directly. A panic
// of the system under test makes the run FAIL. A panic of the harness proves nothing about the
// system: it makes the run UNKNOWN, unless a violation was found before.
func (s *Session) recoverPanic() {
	recovered := recover()
	if recovered == nil || recovered == (cutReached{}) {
		return
	}
	message := fmt.Sprint(recovered)
	stack := string(debug.Stack())
	// The panic of a proc was rethrown on this goroutine, whose own stack does not show the cause.
	var procPanic sim.ProcPanic
	if err, ok := recovered.(error); ok && errors.As(err, &procPanic) {
		message = fmt.Sprintf("%s: %v", procPanic.Proc, procPanic.Value)
		stack = procPanic.Stack
	}

	s.panicked = true
	s.stack = stack
	if systemPanicked(stack) {
		s.Violate(NoPanic, "%s", panicText(message, s.Sim))
		s.failures[len(s.failures)-1].Stack = stack
	} else {
		s.markInternal(fmt.Sprintf("panic: %s (see %s for the stack trace)", message, CrashFile))
	}
	s.Notes += fmt.Sprintf("panic: %s\n%s\n", message, stack)
}

// markInternal records an error of the harness, which makes the verdict at best UNKNOWN.
func (s *Session) markInternal(reason string) {
	s.kind = KindInternal
	s.Add(checker.Result{Verdict: checker.UNKNOWN})
	s.reasons = slices.Insert(s.reasons, 0, fmt.Sprintf("%v: %s", ErrInternal, reason))
}

// CheckHistory checks the history of each workload. The clients must have stopped. The result is
// cached, and affects the verdict only once it is passed to Add.
func (s *Session) CheckHistory() (checker.Result, error) {
	if s.history != nil {
		return s.checkResult, s.checkErr
	}
	for i, t := range s.allTraffic() {
		t.history = checker.Merge(t.recs...)
		counts := t.history.Count()
		s.counts.Ok += counts.Ok
		s.counts.Failed += counts.Failed
		s.counts.Unknown += counts.Unknown

		result, err := s.checkTraffic(t, checker.Options{Engine: s.Engine})
		t.abridged = result.Abridged
		s.checkErr = errors.Join(s.checkErr, err)
		s.explain(t, &result)
		t.addRequests(result.Violations)
		if i == 0 {
			s.checkResult = result
			continue
		}
		all := &s.checkResult
		all.Verdict = checker.Worst(all.Verdict, result.Verdict)
		all.Violations = append(all.Violations, result.Violations...)
		all.Reasons = append(all.Reasons, result.Reasons...)
		all.KeysChecked += result.KeysChecked
		all.OpsChecked += result.OpsChecked
	}
	return s.checkResult, s.checkErr
}

// explain attributes the violations in a result to a workload, and diagnoses them.
func (s *Session) explain(t *traffic, result *checker.Result) {
	for i := range result.Violations {
		v := &result.Violations[i]
		v.Workload = t.Load.Name
		if s.Reads != "" || t.Load.Transactions {
			continue // anomalies depend on the consistency model, and package txn names its own
		}
		// Replace the checker's generic reason with the diagnosis.
		generic := v.Message
		checker.Explain(v, t.history)
		if at := slices.Index(result.Reasons, generic); at >= 0 {
			result.Reasons[at] = v.Title()
		}
	}
}

// checkTraffic passes a workload's history to the checker that it requires: that of transactions,
// of an object model, or of registers.
func (s *Session) checkTraffic(t *traffic, opts checker.Options) (checker.Result, error) {
	if t.Load.Transactions {
		txns := txn.FromOperations(t.history)
		return txn.Check(txns, txn.Options{Level: s.Level, Rewrites: true}).Result, nil
	}
	if m := objects.ByName(t.Load.Model); m != nil {
		if used := objects.For(t.history); used != nil && !slices.Contains(m.Kinds, used.Kinds[0]) {
			m = used // the workload chose other operations for this client
		}
		return m.Check(t.history, "", opts)
	}
	opts.Reads = s.Reads
	// A history with revisions is first checked as plain registers, unless it has requests that
	// only package revision understands.
	ops := revision.FromHistory(t.history)
	result := checker.Result{Verdict: checker.OK}
	if !revision.Detailed(ops) {
		result = checker.Check(t.history, opts)
	}
	if ops != nil && s.Reads == "" && result.Verdict == checker.OK {
		result = revision.Check(ops, revision.Store, opts)
	}
	return result, nil
}

// Add merges results into the run's verdict, keeping the worst, and appends their reasons.
func (s *Session) Add(results ...checker.Result) {
	for _, r := range results {
		s.verdict = checker.Worst(s.verdict, r.Verdict)
		s.reasons = append(s.reasons, r.Reasons...)
	}
}

// conclude is the last phase. It makes the run INCONCLUSIVE if no operation succeeded, no fault
// took effect or a requested upgrade did not begin. stoppedEarly is set if the run was stopped at
// its first violation.
func (s *Session) conclude(stoppedEarly bool) {
	if stoppedEarly && s.verdict == checker.FAIL {
		s.reasons = append(s.reasons,
			fmt.Sprintf("the run was stopped at %s, after the first violation", checker.Clock(s.Runtime.Now())))
	}
	if s.panicked || stoppedEarly {
		return // the run was incomplete
	}
	if s.Script != nil && s.verdict == checker.FAIL {
		return // a shrunk run has few operations and faults on purpose
	}
	if s.counts.Ok == 0 {
		s.markInconclusive(KindNoOperations, nil)
	}
	for _, t := range s.allTraffic() {
		s.checkProgress(t)
	}
	if s.missedUpgrade() {
		s.markInconclusive(KindNoUpgrade, nil)
	}
	if s.lacksFaults() {
		s.markInconclusive(KindNoFaults, nil)
	}
}

// lacksFaults reports whether the run was meant to have faults, but none has taken effect. The faults
// of steps count only if the workload was to have none, because no client of it has seen them.
func (s *Session) lacksFaults() bool {
	if len(s.Schedule) > 0 {
		return !slices.ContainsFunc(s.Records, func(r nemesis.Record) bool {
			return r.TookEffect && r.Step == 0 && r.Index < len(s.Schedule)
		})
	}
	wantsFaults := len(s.Plan().Entries()) > 0 || (!s.hasGivenPlan() && s.Nemesis != noFaults)
	tookEffect := slices.ContainsFunc(s.Records, func(r nemesis.Record) bool { return r.TookEffect })
	return wantsFaults && !tookEffect && !s.actions.hasFault(anyFamily)
}

// checkProgress reports a workload whose history is too poor to show a violation.
func (s *Session) checkProgress(t *traffic) {
	if t.history == nil {
		return
	}
	if s.counts.Ok > 0 && s.hadNoFaults() {
		if err := neverSucceeded(t.history); err != nil {
			s.markInconclusive(KindInvalidSetup, err)
		}
	}
	if slices.ContainsFunc(t.history.Ops, func(o checker.Op) bool { return o.Err == workloads.ErrNoUpdates.Error() }) {
		s.markInconclusive(KindInvalidSetup, fmt.Errorf("workload %s: %w; implement workloads.Partial, "+
			"so that -workload=all omits it", t.Load.Name, workloads.ErrNoUpdates))
	}
	warning := describeErrors(t.history)
	if s.counts.Ok > 0 && t.history.Count().Ok == 0 {
		warning = "one of the workloads had no successful operation: " + t.Load.Name
	}
	if warning != "" {
		s.warnings = append(s.warnings, warning)
	}
}

// Panicked reports whether a panic ended the run.
func (s *Session) Panicked() bool { return s.panicked }

// markInconclusive makes the verdict at best INCONCLUSIVE. cause, if not nil, is added to the
// reason.
func (s *Session) markInconclusive(kind string, cause error) {
	if s.verdict == checker.OK {
		s.verdict = checker.INCONCLUSIVE
		s.kind = kind
	}
	if cause != nil {
		kind += ": " + cause.Error()
	}
	s.reasons = append(s.reasons, kind)
}
