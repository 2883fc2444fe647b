package harness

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
)

// A failure that is known or documented because of a fault or a setting must not occur without it.
// A control run repeats the run with that change. It diverges from the run at its first difference,
// so a pass is no proof of the excuse, which must also rest on evidence from the run itself.

// controlRoundsMax bounds the control runs of one failure. A further one is needed if a rule blames
// the failure of a control run on a fault that was harmless in the run before.
const controlRoundsMax = 3

// Confirm performs the control runs for the known and documented failures of the run s. A failure
// that recurs in one of them becomes new. Confirm returns the final summary, which has a warning if
// a control run had no result. Run calls it if Config.ConfirmExcuses is set.
func (r Runner) Confirm(ctx context.Context, s *Summary) (*Summary, error) {
	controls := &controlRuns{runner: r, results: map[controlChange]*Summary{}}
	var refuted []string
	for _, f := range s.Failures {
		if controls.refutes(ctx, s, f) {
			refuted = append(refuted, f.Symptom)
		}
		if len(controls.due) > 0 && ctx.Err() != nil {
			return nil, ctx.Err()
		}
	}
	if len(controls.due) == 0 {
		return s, nil
	}
	if len(refuted) > 0 {
		var err error
		if s, err = r.reclassify(ctx, s, refuted); err != nil {
			return s, err
		}
	}

	s.Due = append(s.Due, controls.due...)
	s.Warnings = append(s.Warnings, controls.warnings...)
	var reportErr error
	if s.RunDir != "" {
		reportErr = UpdateReport(s.RunDir, func(page *report.Data) {
			page.Due = s.Due
			page.Known = s.Failures.ForReport()
			page.Warnings = append(page.Warnings, controls.warnings...)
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
	// results holds nil for a control run without a result.
	results map[controlChange]*Summary
	// due and warnings are added to the summary of the run.
	due      []checker.DueCheck
	warnings []string
}

// controlChange distinguishes the control runs of one run.
type controlChange struct{ prevention, schedule string }

// refutes reports whether the failure f of the run s also occurs without the conditions that excuse
// it, and has no explanation then.
func (cr *controlRuns) refutes(ctx context.Context, s *Summary, f known.Failure) bool {
	for range controlRoundsMax {
		excuse := f.Condition()
		if excuse == nil {
			return false
		}
		if s = cr.perform(ctx, s, excuse); s == nil {
			return false
		}
		recurrences := xslices.Filter(s.Failures, f.RecursAs)
		if slices.ContainsFunc(recurrences, known.Failure.IsUnexplained) {
			return true
		}
		f = xslices.Find(recurrences, func(other known.Failure) bool { return other.Blame != nil })
	}
	return false
}

// perform returns the summary of the run s without the conditions of an excuse, or nil if there is
// no result. It records the control run as a check.
func (cr *controlRuns) perform(ctx context.Context, s *Summary, e *known.Excuse) *Summary {
	c, err := controlConfig(s, e)
	change := controlChange{prevention: c.Prevention, schedule: c.Schedule}
	if control, isDone := cr.results[change]; isDone {
		return control
	}
	var control *Summary
	if err == nil {
		control, err = cr.runner.runControl(ctx, c)
	}
	cr.results[change] = control
	check := dueCheck("control run "+e.Control(), err)
	cr.due = append(cr.due, check)
	if check.State == checker.Unfinished {
		cr.warnings = append(cr.warnings, fmt.Sprintf("unconfirmed excuse: the run %s: %v", e.Control(), err))
	}
	return control
}

// controlConfig returns the configuration of the run s without the conditions of an excuse. That
// run writes no files.
func controlConfig(s *Summary, e *known.Excuse) (Config, error) {
	c := s.Config.WithoutFiles()
	c.Prevention = cmp.Or(e.Flag, c.Prevention)
	if c.Wall && c.Prevention != "" {
		return c, Inapplicable("a run in real time cannot change its flags")
	}
	if len(e.Without)+len(e.Faults) == 0 {
		return c, nil
	}
	plan, err := nemesis.ParsePlan(s.Schedule)
	if err != nil {
		return c, err
	}

	// A fault that a step has chosen is no entry of the plan, and can only be omitted with its variant.
	variants := slices.Clone(e.Without)
	planned := xslices.Map(plan.Entries(), func(entry nemesis.Entry) string { return nemesis.Text(entry.Fault) })
	for _, fault := range s.Faults {
		if slices.Contains(e.Faults, fault.Fault) && !slices.Contains(planned, fault.Fault) {
			variants = append(variants, fault.Variant)
		}
	}
	if len(variants) > 0 {
		plan = plan.Without(variants)
	}
	return c.WithSchedule(withoutEntries(plan, e.Faults).String()), nil
}

// withoutEntries returns the plan without the entries whose faults have one of the texts.
func withoutEntries(plan nemesis.Plan, texts []string) nemesis.Plan {
	isKept := func(e nemesis.Entry) bool { return !slices.Contains(texts, nemesis.Text(e.Fault)) }
	less := nemesis.Plan{Start: xslices.Filter(plan.Start, isKept), Schedule: xslices.Filter(plan.Schedule, isKept)}
	for _, step := range plan.Steps {
		step.Schedule = xslices.Filter(step.Schedule, isKept)
		less.Steps = append(less.Steps, step)
	}
	return less
}

// runControl performs a control run. An INCONCLUSIVE run is an error, unless it merely lacks faults.
func (r Runner) runControl(ctx context.Context, c Config) (*Summary, error) {
	control, err := r.runOnce(ctx, c)
	if err != nil {
		return nil, err
	}
	if control.Verdict == checker.INCONCLUSIVE && control.Kind != known.KindNoFaults {
		return nil, fmt.Errorf("%s: %s", control.Verdict, control.Reason())
	}
	return control, nil
}
