package search

import (
	"cmp"
	"context"
	"path/filepath"
	"slices"
	"time"

	"ordeal/checker"
	"ordeal/harness/cases"
	"ordeal/harness/known"
	"ordeal/harness/runs"
	"ordeal/internal/xslices"
)

// With -base, a failure does not count if another revision has it too. That excuse needs evidence for each
// failure of a run by itself: a run of the base that has had it. A failure stays new in case of doubt or an
// error, and if the change has made it far more frequent.

// baseRecord is the history of one kind of failure.
type baseRecord struct {
	// occurrences counts the runs of the build under test that had it.
	occurrences int
	// onSameSeeds is its rate on the base, with the seeds of those runs. It is zero in real time.
	onSameSeeds cases.Rate
}

// compareWithBase gives those failures of a run the status StatusOnBase that the revision of -base has too.
func (s *search) compareWithBase(ctx context.Context, sum *runs.Summary) {
	s.compared++
	if s.Base == nil || !sum.HasNewFailure() {
		return
	}
	ctx, cancel := s.untilDeadline(ctx)
	defer cancel()
	twin, err := s.onBase().verifier().runSeedOf(ctx, sum, "" /* out */)
	if err != nil {
		s.Console.Line("%s: it counts as new, because of an error on %s: %v", sum.Title(), s.BaseRevision, err)
		return
	}
	q := &baseQuestion{search: s, sum: sum, twin: twin}
	failures := slices.Clone(sum.Failures)
	for i, f := range failures {
		switch {
		case f.Status != known.StatusNew:
		case q.isOnBase(ctx, f, i == 0):
			failures[i].Status = known.StatusOnBase
			failures[i].Suggested = nil
		case i == 0:
			return // the run is new, whatever its other failures
		}
	}
	sum.Failures = failures
	if sum.RunDir == "" {
		return
	}
	if err := runs.WriteSummary(sum.RunDir, sum); err != nil {
		s.Console.Line("ordeal: %v", err)
	}
}

// baseQuestion compares the failures of one run with the base.
type baseQuestion struct {
	*search
	// sum is the run.
	sum *runs.Summary
	// twin is the run of the base with the same seed, or nil if there can be none.
	twin *runs.Summary
	// failedAttempts lists the other runs of the base that had one of the failures.
	failedAttempts []*runs.Summary
}

// isOnBase reports whether the base has a failure of the run, and prints the reason. isMain is set
// for the failure that shrinking preserves.
func (q *baseQuestion) isOnBase(ctx context.Context, f known.Failure, isMain bool) bool {
	record := q.count(f)
	rate := cases.Rate{Failures: record.occurrences, Attempts: q.compared}
	if rate.Exceeds(record.onSameSeeds, excessErrorMax) {
		q.Console.Line("%s: it counts as new, because %d of %d runs had it, but only %d of their seeds do on %s",
			f.Name, rate.Failures, rate.Attempts, record.onSameSeeds.Failures, q.BaseRevision)
		return false
	}

	q.Console.Line("looking for the failure of %s (%s) in %s", q.sum.Title(), f.Name, q.BaseRevision)
	a, err := q.find(ctx, f, isMain)
	switch {
	case err != nil:
		q.Console.Line("%s: it counts as new, because the comparison did not finish: %v", f.Name, err)
	case a.Outcome == cases.Fixed:
		q.Console.Line("%s: it is new: %s has passed %s", f.Name, q.BaseRevision, a.DescribePasses())
	case a.Outcome == cases.CannotTell:
		q.Console.Line("%s", paragraph(f.Name+": it counts as new, because "+a.Reason))
	default:
		q.Console.Line("%s: it is not new: %s", f.Name, a.Reason)
		return true
	}
	return false
}

// excessErrorMax bounds the probability with which a search reports a difference between equal rates. It is
// low, because a search asks again after each failure.
const excessErrorMax = 0.001

// count adds a failure of the run to its record, which it returns.
func (q *baseQuestion) count(f known.Failure) *baseRecord {
	record := cmp.Or(q.baseRecords[f.Name], new(baseRecord))
	q.baseRecords[f.Name] = record
	record.occurrences++
	if q.twin != nil {
		record.onSameSeeds.Attempts++
		if hasFailure(q.twin, f) {
			record.onSameSeeds.Failures++
		}
	}
	return record
}

// hasFailure reports whether a run has a new failure with the name of f. Liveness failures count as alike,
// because it varies which check detects one first.
func hasFailure(s *runs.Summary, f known.Failure) bool {
	return s != nil && s.Verdict == checker.FAIL && slices.ContainsFunc(s.Failures, func(other known.Failure) bool {
		return other.Status == known.StatusNew && (other.Name == f.Name || (other.Follows && f.Follows))
	})
}

// find looks for a run of the base that has a failure: first among those that it has performed already, and
// then among the attempts of a case.
func (q *baseQuestion) find(ctx context.Context, f known.Failure, isMain bool) (cases.Answer, error) {
	if hasFailure(q.twin, f) {
		return stillFails(q.twin, "the recorded seed had the same failure"), nil
	}
	if s := xslices.Find(q.failedAttempts, func(s *runs.Summary) bool { return hasFailure(s, f) }); s != nil {
		return stillFails(s, "an earlier attempt had this failure too"), nil
	}

	budget := q.affordable(cmp.Or(q.ShrinkBudget, DefaultShrink), 3 /* parts */)
	var c *cases.Case
	var err error
	if isMain {
		c, err = q.caseOfMain(ctx, budget)
	} else {
		c, err = q.verifier().tester().MeasureWhole(ctx, q.sum, f, budget)
	}
	if err != nil {
		return cases.Answer{}, err
	}
	c.Options = q.verifier().caseOptions(c.Options)
	// The twin has already had the original load on the base, so the recorded runs are not repeated. Both
	// revisions are tested in the same way, so their terms are not compared. A fresh search might find
	// an old bug that only has the same symptom, and a longer delay one that the change has made worse.
	c.Search = cases.Search{}
	c.Recorded = nil
	c.Terms = nil
	a, err := q.onBase().verifier().answer(ctx, cases.Question{Case: c, KeepsDelays: true})
	if err != nil || a.Outcome != cases.StillFails {
		return a, err
	}
	q.failedAttempts = append(q.failedAttempts, a.Run)
	if !hasFailure(a.Run, f) { // a case knows only the symptom
		return cannotTell("an attempt failed only in a similar way: %s", a.Run.Cause().Name), nil
	}
	return a, nil
}

// stillFails returns the answer for a run that has had the failure.
func stillFails(s *runs.Summary, reason string) cases.Answer {
	return cases.Answer{Outcome: cases.StillFails, Reason: reason, Run: s}
}

// caseOfMain returns the case of the run's main failure. Unless the run has one, it shrinks the run within
// the budget, and makes one.
func (q *baseQuestion) caseOfMain(ctx context.Context, budget time.Duration) (*cases.Case, error) {
	if path := filepath.Join(q.sum.RunDir, runs.CaseFile); q.sum.RunDir != "" && runs.Exists(path) {
		return cases.Read(path)
	}
	q.Console.Line("making a case for the comparison takes %v of processor time or more", budget)
	small, err := q.Shrink(ctx, q.sum, budget)
	if err != nil {
		return nil, err
	}
	// A case that seldom fails would blame the change for an old bug, so it gets a generous budget.
	return q.verifier().makeAndSaveCase(ctx, q.sum, small, q.affordable(max(budget, lateCaseBudget), 2 /* parts */))
}

// onBase returns a searcher that performs its runs on the base.
func (s *search) onBase() *Searcher {
	base := s.withExecutor(s.Base, s.Subject)
	base.isBase = true
	base.Options = s.verifier().caseOptions(s.Options)
	return base
}

// runSeedOf performs a recorded run on the build under test, and writes it to the directory out if it is not
// OK. It returns nil in real time, and if this searcher cannot perform the run.
func (vf verifier) runSeedOf(ctx context.Context, recorded *runs.Summary, out string) (*runs.Summary, error) {
	c := new(cases.Case)
	c.Config = recorded.Config
	t, unusable := vf.timelineFor(c)
	if vf.Wall || unusable != "" {
		return nil, nil
	}
	t.Out = out
	t.FailedOnly = true
	return vf.Run(ctx, t.Config)
}
