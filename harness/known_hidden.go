package harness

import (
	"slices"

	"ordeal/checker"
	"ordeal/harness/known"
)

// Checks abridge their results: they describe the first incident of each kind, and the first few
// failing keys. That suffices to show that a run has failed, but not that all of its failures are
// known. The functions in this file classify the remainder.

// isUndiagnosed reports whether v is a failing key for which the checker has omitted the
// counterexample. Neither a rule nor an excuse can identify its anomaly.
func isUndiagnosed(v checker.Violation) bool { return v.Workload != "" && len(v.Ops) == 0 }

// revealHidden adds the omitted violations whose failures differ from those of the listed ones. The
// known failures must have been loaded.
func (tr *triage) revealHidden() error {
	for _, t := range tr.record.traffic {
		if err := tr.diagnoseAllKeys(t); err != nil {
			return err
		}
	}
	tr.verdict.recorded = tr.appendDistinct(tr.verdict.recorded, tr.verdict.repeatedIncidents)
	return nil
}

// diagnoseAllKeys checks an abridged history again without the limits, unless one of its diagnosed
// violations is new.
func (tr *triage) diagnoseAllKeys(t *traffic) error {
	histories := tr.verdict.histories
	isOwn := func(v checker.Violation) bool { return v.Workload == t.Load.Name }
	isNew := func(v checker.Violation) bool { return isOwn(v) && !isUndiagnosed(v) && tr.isNew(v) }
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
		return isOwn(v) && isUndiagnosed(v)
	})
	histories.result.Violations = tr.appendDistinct(diagnosed, result.Violations)
	return nil
}

// appendDistinct appends each of the candidates that has a failure or a rule of its own.
func (tr *triage) appendDistinct(listed, candidates []checker.Violation) []checker.Violation {
	var seen []known.Failure
	for _, v := range listed {
		seen = append(seen, tr.classify(v))
	}
	for _, v := range candidates {
		f := tr.classify(v)
		covers := func(other known.Failure) bool { return f.SameAs(other) && slices.Equal(f.Rules, other.Rules) }
		if !slices.ContainsFunc(seen, covers) {
			seen = append(seen, f)
			listed = append(listed, v)
		}
	}
	return listed
}
