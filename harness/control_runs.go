package harness

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"ordeal/checker"
	"ordeal/checker/report"
	"ordeal/harness/known"
	"ordeal/nemesis"
)

// confirmExcuses performs a control run for each distinct excuse of the simulated run s. If a
// failure recurs there without an excuse, it repeats s with Config.Refuted, so that all files of
// the run agree. It returns the final summary, which has a warning if a control run had no result.
//
// A control run diverges from s at its first change. A pass is therefore no proof of the excuse,
// which must rest on evidence from s itself.
func (r Runner) confirmExcuses(ctx context.Context, s *Summary) (*Summary, error) {
	var refuted, warnings []string
	var due []checker.DueCheck
	controls := map[string][]known.Failure{}
	for _, f := range s.Failures {
		if f.Excuse == nil || f.Excuse.Control() == "" {
			continue
		}
		change := f.Excuse.Control()
		if _, done := controls[change]; !done {
			failures, err := r.runControl(ctx, s, f.Excuse)
			if ctx.Err() != nil {
				return nil, ctx.Err()
			}
			due = append(due, dueCheck("control run "+change, err))
			if err != nil {
				warnings = append(warnings, fmt.Sprintf("unconfirmed excuse: the run %s: %v", change, err))
			}
			controls[change] = failures
		}
		recurs := func(other known.Failure) bool { return known.Alike(other.Symptom, f.Symptom) && other.Excuse == nil }
		if slices.ContainsFunc(controls[change], recurs) {
			refuted = append(refuted, f.Symptom)
		}
	}

	c := s.Config
	if len(refuted) > 0 {
		c.Refuted = slices.Concat(c.Refuted, refuted)
		var err error
		s, err = r.runOnce(ctx, c)
		if err != nil {
			return s, err
		}
	}
	if len(due) == 0 {
		return s, nil
	}
	s.Due = append(s.Due, due...)
	s.Warnings = append(s.Warnings, warnings...)
	var reportErr error
	if s.RunDir != "" {
		reportErr = UpdateReport(s.RunDir, func(page *report.Data) {
			page.Due = s.Due
			page.Warnings = append(page.Warnings, warnings...)
		})
	}
	return s, errors.Join(reportErr, r.Record(s.Config, s))
}

// runControl repeats the run s without the conditions of an excuse, and returns its failures. It
// writes no files. An INCONCLUSIVE run is an error.
func (r Runner) runControl(ctx context.Context, s *Summary, e *known.Excuse) ([]known.Failure, error) {
	c := s.Config.WithoutFiles()
	c.Prevention = e.Flag
	if len(e.Without) > 0 {
		plan, err := nemesis.ParsePlan(s.Schedule)
		if err != nil {
			return nil, err
		}
		c = c.WithSchedule(plan.Without(e.Without).String())
	}
	control, err := r.runOnce(ctx, c)
	if err != nil {
		return nil, err
	}
	if control.Verdict == checker.INCONCLUSIVE {
		return nil, fmt.Errorf("%s: %s", control.Verdict, control.Reason())
	}
	return control.Failures, nil
}
