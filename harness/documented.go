package harness

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"ordeal/checker"
	"ordeal/checker/report"
	"ordeal/harness/known"
	"ordeal/nemesis"
	"ordeal/world"
)

// Documenter is implemented by a System that can identify failures that its authors have
// documented.
type Documenter interface {
	// Documented returns the excuse for a failure, or nil if the failure is undocumented.
	Documented(o Observation) *known.Excuse
}

// Observation is a violation with the part of the run that can have caused it.
type Observation struct {
	checker.Violation
	// Name is in lower case, such as "lost write", "stale read" or "long fork".
	Name string
	// Since is the start of the earliest operation that the wrong response contradicts, or 0 if that
	// is unknown. An earlier loss of data cannot have affected these operations.
	Since world.Time
	// Seen is the time at which the violation became observable, or else the end of the run.
	Seen world.Time
	// Faults holds the run's record of faults until then; see [world.FaultRecord.HasSource].
	Faults []Fault
	// Version is the version of the system at the start of the run, or "" if it is unknown.
	Version string
	// Circumstances is set only for matching rules.
	Circumstances known.Circumstances

	// documented is set if the system has an excuse that no control run has refuted.
	documented bool
}

// Prefixes of the reasons about the system's documentation.
const (
	documentedPrefix = "documented ("
	refutedPrefix    = "no excuse ("
)

// observe returns the observation of a violation.
func (tr *triage) observe(v checker.Violation) Observation {
	v.Check = tr.detectedBy(&v)
	v.Workload = cmp.Or(v.Workload, tr.cfg.Workload)
	o := Observation{Violation: v, Name: failureName(v), Seen: observedAt(v), Version: tr.cfg.Subject.Version}
	if o.Seen == 0 {
		o.Seen = tr.env.Now()
	}
	var starts []world.Time
	for _, op := range v.Ops {
		starts = append(starts, op.Invoke)
		if op.ID == v.Wrong && op.Return != checker.Never {
			o.Seen = op.Return
		}
	}
	if len(starts) > 1 {
		o.Since = slices.Min(starts)
	}
	o.Faults = slices.DeleteFunc(tr.record.faults(), func(f Fault) bool { return !f.During(0, o.Seen) })
	return o
}

// excuse returns the system's excuse for a violation, or nil, and whether a control run has refuted
// it.
func (tr *triage) excuse(v checker.Violation) (e *known.Excuse, refuted bool) {
	d, ok := tr.cfg.System.(Documenter)
	if !ok {
		return nil, false
	}
	o := tr.observe(v)
	return d.Documented(o), slices.Contains(tr.cfg.Refuted, o.Name)
}

// documentedReasons returns a reason for each kind of failure that has an excuse, or had one until it was
// refuted.
func (tr *triage) documentedReasons() (reasons []string) {
	noted := map[string]bool{}
	for _, v := range tr.violations() {
		// New failures come first, and must not appear to share the excuse of a later one.
		name := tr.observe(v).Name
		e, refuted := tr.excuse(v)
		switch {
		case e == nil || noted[name]:
		case refuted:
			reasons = append(reasons, refutedPrefix+name+"): the failure also occurs "+e.Control())
		default:
			reasons = append(reasons, documentedPrefix+name+"): "+e.String())
		}
		noted[name] = true
	}
	return reasons
}

// confirmExcuses performs a control run for each distinct excuse of the simulated run s. If a
// failure recurs there without an excuse, it repeats s with Config.Refuted, so that all files of the
// run agree. It returns the final summary, which has a warning if a control run had no result.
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
		recurs := func(other known.Failure) bool { return other.Symptom == f.Symptom && other.Excuse == nil }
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
	c := s.Config
	c.Out = ""
	c.Trace = ""
	c.OnProgress = nil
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

// failureName returns the name of a failure without the parenthesized Elle name.
func failureName(v checker.Violation) string {
	if v.Anomaly != "" {
		return v.Anomaly
	}
	name, _, _ := strings.Cut(v.Check, " (")
	return name
}
