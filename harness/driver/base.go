package driver

import (
	"cmp"
	"context"
	"path/filepath"
	"slices"

	"ordeal/harness"
	"ordeal/harness/cases"
)

const (
	// baseComparisonsMax is the number of failures with one name that are each compared with the base. A
	// new bug may have the symptom of an old one, so one comparison is too few. If the base has all of those
	// failures, it is assumed to have the later ones too.
	baseComparisonsMax = 3
	// independentMin is the number of attempts in which a later failure of a run must recur, to count as
	// more than an accidental consequence of the run's main failure.
	independentMin = 3
)

// compareWithBase gives those failures of a run the status StatusOnBase that the revision of -base has too.
// That takes a run that fails there: a failure stays new in case of doubt or an error.
func (s *search) compareWithBase(ctx context.Context, sum *harness.Summary) {
	if s.Base == nil || !isNewFailure(sum) {
		return
	}
	if !s.isOnBase(sum, sum.MainFinding(), func() (Answer, error) { return s.askBaseAboutMain(ctx, sum) }) {
		return
	}
	// A frequent old bug must not hide a new one in the same runs.
	findings := slices.Clone(sum.Findings)
	for i, f := range findings {
		ask := func() (Answer, error) { return s.askBaseAboutOther(ctx, sum, f) }
		if f.Status == harness.StatusNew && (i == 0 || f.Follows || s.isOnBase(sum, f, ask)) {
			findings[i].Status = harness.StatusOnBase
			findings[i].Suggested = nil
		}
	}
	sum.Findings = findings
	if sum.RunDir == "" {
		return
	}
	if err := harness.WriteSummary(sum.RunDir, sum); err != nil {
		s.Console.Line("ordeal: %v", err)
	}
}

// isOnBase reports whether the base has a failure of a run. It calls ask and prints the answer, unless
// earlier answers suffice.
func (s *search) isOnBase(sum *harness.Summary, f harness.Finding, ask func() (Answer, error)) bool {
	if s.foundOnBase[f.Name] >= baseComparisonsMax {
		return true
	}
	s.Console.Line("looking for the failure of %s (%s) in %s", sum.Title(), f.Name, s.BaseRevision)
	a, err := ask()
	switch {
	case err != nil:
		s.Console.Line("%s: it counts as new, because of an error: %v", f.Name, err)
	case a.Outcome == Fixed:
		s.Console.Line("%s: it is new: %s has passed %s", f.Name, s.BaseRevision, plural(a.Attempts, "attempt"))
	case a.Outcome == CannotTell:
		s.Console.Line("%s", Wrap(f.Name+": it counts as new, because "+a.Reason, lineWidth, 2))
	default:
		s.Console.Line("%s: it is not new: %s", f.Name, a.Reason)
		s.foundOnBase[f.Name]++
		return true
	}
	s.foundOnBase[f.Name] = 0
	return false
}

// askBaseAboutMain tells whether the base has the main failure of a run. Unless the run's seed fails there
// too, that takes its case.
func (s *search) askBaseAboutMain(ctx context.Context, sum *harness.Summary) (Answer, error) {
	a, err := s.onBase().repeatSeed(ctx, sum, "" /* out */)
	if err != nil || a.Outcome == StillFails {
		return a, err
	}
	if path := filepath.Join(sum.RunDir, harness.CaseFile); sum.RunDir != "" && exists(path) {
		c, err := cases.Read(path)
		if err != nil {
			return Answer{}, err
		}
		return s.askBase(ctx, c)
	}

	small, err := s.Shrink(ctx, sum, cmp.Or(s.shrinkBudget, defaultShrink))
	if err != nil {
		return Answer{}, err
	}
	// A case that seldom fails would blame the change for an old bug, so it gets a generous budget.
	c, err := s.makeAndSaveCase(ctx, sum, small, max(s.shrinkBudget, lateCaseBudget))
	if err != nil {
		return Answer{}, err
	}
	return s.askBase(ctx, c)
}

// askBaseAboutOther is askBaseAboutMain for another failure of the run, which shrinking does not preserve.
func (s *search) askBaseAboutOther(ctx context.Context, sum *harness.Summary, f harness.Finding) (Answer, error) {
	c, err := s.measureWhole(ctx, sum, f, cmp.Or(s.shrinkBudget, defaultShrink))
	if err != nil {
		return Answer{}, err
	}
	if c.Rate.Failures < independentMin {
		return Answer{Outcome: StillFails, Reason: "it seldom recurs, so it is taken for a consequence of the other"}, nil
	}
	return s.askBase(ctx, c)
}

// askBase performs the attempts of a case on the base.
func (s *search) askBase(ctx context.Context, c *cases.Case) (Answer, error) {
	return s.onBase().ask(ctx, c, "" /* out */)
}

// onBase returns a driver that performs its runs on the base.
func (s *search) onBase() *Driver {
	base := s.withExecutor(s.Base, s.Subject)
	base.Options = s.caseOptions(s.Options)
	return base
}
