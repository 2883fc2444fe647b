package nightly

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"ordeal/checker"
	"ordeal/harness/cases"
	"ordeal/harness/internal/retired"
	"ordeal/harness/known"
	"ordeal/harness/results"
	"ordeal/harness/runs"
	"ordeal/harness/search"
)

// A finding is new in the nightly run in which it first occurs, and seen before in later ones. It
// is marked fixed when its case no longer fails (verifyExamples), and closed when it has not occurred
// for long enough (expireFindings) or its check no longer exists. One replay that passes shows
// nothing, because any change of the code can make a seed miss its bug. A fixed failure that occurs
// again is a regression.

const (
	// verifiedMax bounds the number of examples that are checked when a nightly run starts.
	verifiedMax = 50
	// Checking the examples, and making cases, may each take the time of -for divided by extraTimeDivisor. That
	// time does not count toward -for.
	extraTimeDivisor = 3
	// gapsUntilGone is a factor: a finding that is not a bug counts as fixed after that many times the
	// number of runs that it took to find.
	gapsUntilGone = 3
	// gapMin is the lower bound of that number of runs, because a failure may be found early by
	// luck.
	gapMin = 30
)

// addOccurrence adds a run to the history of its finding. The tally must already include the run, and
// the current nightly run must not.
func (s *shard) addOccurrence(sum *runs.Summary, f *search.Finding) {
	n := s.Latest()
	runs := s.Tally.Count()
	if f.Status == known.StatusNew {
		n.FirstFailure = cmp.Or(n.FirstFailure, time.Since(s.resumed))
	}
	h := &f.History
	if f.Runs == 1 {
		h.ByNightlyRun = map[int]int{}
		// The bug may have been introduced today, so runs of earlier nightly runs do not count.
		h.Last = runs - 1 - n.Runs
	}
	if f.Runs == 1 || f.IsFixed() {
		s.reopen(f, sum)
	}
	h.Regressed = h.Regressed || (isFromCase(sum) && sum.Verdict == checker.FAIL)
	h.Unsure = ""
	h.Gap = max(h.Gap, gapMin, runs-h.Last)
	h.Last = runs
	h.Confirmed = n.Number
	h.ByNightlyRun[n.Number]++
	maps.DeleteFunc(h.ByNightlyRun, func(number, _ int) bool { return number <= n.Number-results.NightlyRunsMax })
}

// reopen records that a finding has appeared, for the first time or after a fix.
func (s *shard) reopen(f *search.Finding, sum *runs.Summary) {
	h := &f.History
	h.Found = time.Now()
	h.NightlyRun = s.Latest().Number
	h.Revision = sum.TestedVersion()
	h.Regressed = h.Regressed || (f.IsFixed() && !h.Unproven && f.Verdict == checker.FAIL)
	h.Fixed = ""
}

// expireFindings marks the findings that have not occurred for long enough as closed.
func (s *shard) expireFindings() {
	for _, f := range s.Findings {
		h := &f.History
		since := s.Tally.Count() - h.Last
		// A finding that this nightly run has confirmed stays open, however rare it is.
		if f.IsFixed() || h.Confirmed >= s.Latest().Number || since < gapsUntilGone*h.Gap {
			continue
		}
		// Assume one failure per Gap runs. A bug needs enough passing runs to rule out that rate.
		rate := cases.Rate{Failures: f.Runs, Attempts: f.Runs * h.Gap}
		if !isBug(f) || since >= rate.PassesNeeded() {
			h.Fixed = fmt.Sprintf("not seen in the last %d runs (it took %d runs to find)", since, h.Gap)
			h.Unproven = true
			h.Unsure = ""
		}
	}
}

// isBug reports whether a finding is a failure of the system that nothing explains.
func isBug(f *search.Finding) bool { return f.Verdict == checker.FAIL && f.Status == known.StatusNew }

// bugs returns up to verifiedMax findings for which isBug is true, the open ones first.
func (s *shard) bugs() search.Findings {
	all := slices.DeleteFunc(s.Findings.Sorted(), func(f *search.Finding) bool { return !isBug(f) })
	return all[:min(len(all), verifiedMax)]
}

// verifyExamples asks whether the current code still has each bug, when a nightly run starts. That includes
// the fixed ones, which may have returned. These runs do not count toward the tally.
func (s *shard) verifyExamples(ctx context.Context) {
	if s.Latest().Runs > 0 { // a shard that resumes has done this already
		return
	}
	began := time.Now()
	defer func() { s.resumed = s.resumed.Add(time.Since(began)) }()
	limited, cancel := s.withExtraTime(ctx)
	defer cancel()
	for _, f := range s.bugs() {
		a, err := s.c.Verify(limited, s.path(f.Example.Dir))
		if ctx.Err() != nil {
			return
		}
		if err != nil {
			s.c.Console.Line("cannot check %s: %v", f.Name, err)
			a = cases.Answer{Outcome: cases.CannotTell, Reason: err.Error()}
		}
		s.applyAnswer(f, a)
	}
}

// withExtraTime returns a context for work before or after the search.
func (s *shard) withExtraTime(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeoutCause(ctx, s.c.For/extraTimeDivisor, errors.New("its share of -for has run out"))
}

// applyAnswer updates the history of a bug with the answer for its example.
func (s *shard) applyAnswer(f *search.Finding, a cases.Answer) {
	h := &f.History
	h.Unsure = ""
	switch {
	case a.NowKnown != "":
		h.Fixed = cmp.Or(h.Fixed, fmt.Sprintf("the failure of its saved run is now %s", a.NowKnown))
		h.Unproven = true
	case a.Outcome == cases.StillFails:
		if f.IsFixed() {
			s.reopen(f, a.Run)
		}
		h.Confirmed = s.Latest().Number
	case f.IsFixed():
	case retired.IsCheck(s.c.Subject.Name, f.Name) && a.Run == nil:
		// No later run can confirm the finding, or show that it is gone.
		h.Fixed = fmt.Sprintf("Ordeal no longer has the check %q, so it cannot tell whether the bug remains", f.Name)
		h.Unproven = true
		s.c.Console.Line("warning: closed a finding without a fix: %s", h.Fixed)
	case a.Outcome == cases.Fixed:
		h.Fixed = a.Reason
		h.Unproven = false
	default:
		h.Unsure = a.Reason
	}
}

// makeCases makes the cases that the examples of the open bugs lack. The next nightly run may have another
// build, on a machine that has not kept this one.
func (s *shard) makeCases(ctx context.Context) {
	ctx, cancel := s.withExtraTime(ctx)
	defer cancel()
	for _, f := range s.bugs() {
		if f.IsFixed() || ctx.Err() != nil {
			continue
		}
		if err := s.c.EnsureCase(ctx, s.path(f.Example.Dir)); err != nil && ctx.Err() == nil {
			s.c.Console.Line("cannot make a case of %s: %v", f.Name, err)
		}
	}
}
