package runs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"ordeal/checker"
	"ordeal/checker/report"
	"ordeal/harness/known"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/nemesis/fault"
	"ordeal/world"
)

// A failure that is known or documented because of a fault or a setting must not occur without it.
// A control run repeats the run with that change. It diverges from the run at its first difference,
// so a pass is no proof of the excuse, which must also rest on evidence from the run itself.
//
// A control run omits only the faults that a rule matches, because a similar fault may be the one
// that brings out another bug.

// controlRoundsMax bounds the excuses to test for a failure. A further one is needed if a rule blames
// the failure of a control run on a fault that was harmless in the run before.
const controlRoundsMax = 3

// controlAttemptsMax bounds the control runs of one excuse. A further one is needed if the omission of a
// fault has prevented others.
const controlAttemptsMax = 2

// Results of a control run.
var (
	// errRecurred means that the failure has also occurred without the conditions that excuse it.
	errRecurred = errors.New("the failure has recurred")
	// errFixedFlags means that the control run is impossible, so that the excuse stands.
	errFixedFlags = errors.New("a run in real time cannot change its flags")
)

// Confirm performs the control runs for the known and documented failures of the run s, and returns
// the final summary. A failure becomes new if it recurs in one of them, or if that has no result. Run
// calls Confirm if Config.ConfirmExcuses is set.
func (r Runner) Confirm(ctx context.Context, s *Summary) (*Summary, error) {
	controls := &controlRuns{runner: r, results: map[controlChange]func() (*Summary, error){}}
	var refuted, unconfirmed []string
	for _, f := range s.Failures {
		switch err := controls.confirm(ctx, s, f); {
		case len(controls.due) > 0 && ctx.Err() != nil:
			return nil, ctx.Err()
		case errors.Is(err, errRecurred):
			refuted = append(refuted, f.Symptom)
		case err != nil:
			unconfirmed = append(unconfirmed, f.Symptom)
		}
	}
	if len(controls.due) == 0 {
		return s, nil
	}
	if symptoms := slices.Concat(refuted, unconfirmed); len(symptoms) > 0 {
		var err error
		if s, err = r.reclassify(ctx, s, symptoms); err != nil {
			return s, err
		}
	}

	reword := s.Failures.MarkUnconfirmed(unconfirmed).Replace
	s.Reasons = xslices.Map(s.Reasons, reword)
	s.Due = append(s.Due, controls.due...)
	var reportErr error
	if s.RunDir != "" {
		reportErr = UpdateReport(s.RunDir, func(page *report.Data) {
			page.Due = s.Due
			page.Known = s.Failures.ForReport()
			page.Reasons = xslices.Map(page.Reasons, reword)
		})
	}
	return s, errors.Join(reportErr, r.Record(s.Config, s))
}

// reclassify returns the run s without the excuses of the refuted symptoms. It repeats a simulated
// run, so that its headline and all of its files describe the new failure. A run in real time cannot
// be repeated, and only its summary changes.
func (r Runner) reclassify(ctx context.Context, s *Summary, refuted []string) (*Summary, error) {
	s.Config.Refuted = slices.Concat(s.Config.Refuted, refuted)
	if !s.Config.Wall {
		return r.runOnce(ctx, s.Config)
	}
	documented, _ := s.Failures.DescribeExcuses()
	s.Failures = s.Failures.Refute(refuted)
	stillDocumented, refutations := s.Failures.DescribeExcuses()
	isOutdated := func(reason string) bool { return slices.Contains(documented, reason) }
	s.Reasons = slices.Concat(slices.DeleteFunc(s.Reasons, isOutdated), refutations, stillDocumented)
	return s, nil
}

// controlRuns performs the control runs of one run, each at most once.
type controlRuns struct {
	runner Runner
	// results returns the results of the earlier calls of runControl.
	results map[controlChange]func() (*Summary, error)
	// due is added to the summary of the run.
	due []checker.DueCheck
}

// controlChange distinguishes the control runs of one run.
type controlChange struct{ prevention, schedule string }

// confirm returns nil if the failure f of the run s keeps its excuse. It returns errRecurred if f also
// occurs without the conditions that excuse it, and has no explanation then. Any other error is the
// reason why that remains open.
func (cr *controlRuns) confirm(ctx context.Context, s *Summary, f known.Failure) error {
	for range controlRoundsMax {
		excuse := f.Condition()
		if excuse == nil {
			return nil
		}
		control, err := cr.test(ctx, s, f)
		cr.record("control run "+excuse.Control(), err)
		if errors.Is(err, errFixedFlags) {
			return nil
		}
		if !errors.Is(err, errRecurred) {
			return err
		}
		recurrences := xslices.Filter(control.Failures, f.RecursAs)
		if slices.ContainsFunc(recurrences, known.Failure.IsUnexplained) {
			return errRecurred
		}
		s = control
		f = xslices.Find(recurrences, func(other known.Failure) bool { return other.Blame != nil })
	}
	if f.Condition() != nil {
		return errRecurred // it has recurred in every control run
	}
	return nil
}

// test repeats the run s without the conditions that excuse its failure f. It returns that run and
// errRecurred if the failure recurs, and no error if the run supports the excuse. If the run has skipped
// faults that preceded the failure, a second one injects them at their recorded times.
func (cr *controlRuns) test(ctx context.Context, s *Summary, f known.Failure) (*Summary, error) {
	omission, err := omissionOf(s, f.Condition())
	if err != nil {
		return nil, err
	}
	precedesFailure := func(r world.FaultRecord) bool { return f.AtS == 0 || r.AtS <= f.AtS }
	var missed []world.FaultRecord
	for range controlAttemptsMax {
		omission.Pinned = append(omission.Pinned, missed...)
		control, err := cr.perform(ctx, s, f.Condition().Flag, omission)
		if err != nil {
			return nil, err
		}
		if slices.ContainsFunc(control.Failures, f.RecursAs) {
			return control, errRecurred
		}
		missed = omission.Missed(control.Faults)
		if !slices.ContainsFunc(missed, precedesFailure) {
			return control, nil
		}
	}
	return nil, fmt.Errorf("it skipped %q, which preceded the failure", xslices.Find(missed, precedesFailure).Fault)
}

// perform returns the summary of the run s with a flag, which may be "", and with an omission, which may
// be zero. That run writes no files.
func (cr *controlRuns) perform(ctx context.Context, s *Summary, flag string, o nemesis.Omission) (*Summary, error) {
	c := s.Config.WithoutFiles()
	c.Prevention = cmp.Or(flag, c.Prevention)
	if c.CutAt == CutAtFailure {
		c.CutAt = 0 // another failure must not end the run before this one can recur
	}
	if c.Wall && c.Prevention != "" {
		return nil, errFixedFlags
	}
	if len(o.Variants)+len(o.Faults) > 0 {
		c = c.WithSchedule(o.Remainder().String())
	}
	change := controlChange{prevention: c.Prevention, schedule: c.Schedule}
	if cr.results[change] == nil {
		control, err := cr.runner.runControl(ctx, c)
		cr.results[change] = func() (*Summary, error) { return control, err }
	}
	return cr.results[change]()
}

// record adds the result of a control run for one failure. If several failures share that run, its check
// has the worst of their results.
func (cr *controlRuns) record(name string, result error) {
	check := checker.DueCheck{Name: name, State: checker.Passed}
	switch {
	case errors.Is(result, errRecurred):
		check.State = checker.Violated
	case errors.Is(result, errFixedFlags):
		check.State, check.Reason = checker.NotExercised, result.Error()
	case result != nil:
		check.State, check.Reason = checker.Unfinished, result.Error()
	}
	i := slices.IndexFunc(cr.due, func(old checker.DueCheck) bool { return old.Name == check.Name })
	switch {
	case i < 0:
		cr.due = append(cr.due, check)
	case cr.due[i].State == checker.Passed || check.State == checker.Violated:
		cr.due[i] = check
	}
}

// omissionOf returns the omission of an excuse's faults from the run s. It is zero if there are none.
func omissionOf(s *Summary, e *known.Excuse) (nemesis.Omission, error) {
	if len(e.Without)+len(e.Faults) == 0 {
		return nemesis.Omission{}, nil
	}
	plan, err := nemesis.ParsePlan(s.Schedule)
	if err != nil {
		return nemesis.Omission{}, err
	}

	// A fault that a step has chosen is no entry of the plan, and can only be omitted with its variant.
	variants := slices.Clone(e.Without)
	planned := xslices.Map(plan.Entries(), func(entry fault.Entry) string { return fault.Text(entry.Fault) })
	for _, fault := range s.Faults {
		if slices.Contains(e.Faults, fault.Fault) && !slices.Contains(planned, fault.Fault) {
			variants = append(variants, fault.Variant)
		}
	}
	return nemesis.Omission{
		Plan:     plan,
		Records:  s.Faults,
		Start:    s.Times.FaultsStart,
		Variants: variants,
		Faults:   e.Faults,
	}, nil
}

// runControl performs a control run. An INCONCLUSIVE run is an error, unless it merely has the
// gaps of the run itself.
func (r Runner) runControl(ctx context.Context, c Config) (*Summary, error) {
	control, err := r.runOnce(ctx, c)
	if err != nil {
		return nil, err
	}
	if control.Verdict == checker.INCONCLUSIVE && control.Kind != known.KindGap {
		return nil, fmt.Errorf("%s: %s", control.Verdict, control.Reason())
	}
	return control, nil
}
