package search

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"ordeal/checker"
	"ordeal/harness/internal/shrink"
	"ordeal/harness/runs"
	"ordeal/internal/dirlock"
	"ordeal/internal/phrase"
)

// DefaultShrink is the processor time for shrinking a simulated run. It is doubled for real-time
// runs.
const DefaultShrink = 30 * time.Second

// Shrink returns the smallest run that it finds within the budget, and that fails in the same way as
// s; see [shrink.Run].
func (sr *Searcher) Shrink(ctx context.Context, s *runs.Summary, budget time.Duration) (*runs.Summary, error) {
	small, _, err := sr.shrink(ctx, s, budget)
	return small, err
}

// shrink is Shrink, and also describes the attempts.
func (sr *Searcher) shrink(
	ctx context.Context, s *runs.Summary, budget time.Duration,
) (*runs.Summary, shrink.Effort, error) {
	defer sr.Console.Done()
	return shrink.Run(ctx, s, shrink.Options{
		Runner:  sr.Runner(),
		Budget:  budget,
		Passes:  sr.Passes,
		Status:  sr.Console.Status,
		Inspect: sr.checkReplay,
	})
}

// retryFactor multiplies a budget that was too short, for the suggested next one.
const retryFactor = 4

// ShrinkAndPrint shrinks a failed run with the budget of -shrink, and prints the size of
// the result. It then makes the case of the failure, with the same budget again. It returns
// the smaller run if that has a report, or else s.
//
// It does nothing if that budget is 0 or the run has not failed. Errors are printed instead of
// returned, so that they do not hide the verdict.
func (sr *Searcher) ShrinkAndPrint(ctx context.Context, s *runs.Summary) *runs.Summary {
	if sr.ShrinkBudget == 0 || s.Verdict != checker.FAIL || ctx.Err() != nil {
		return s
	}
	if s.RunDir != "" && sr.ReplayPath == "" { // a replay has the lock already
		release, err := dirlock.Lock(s.RunDir)
		if err != nil {
			fmt.Fprintf(sr.Stdout, "shrinking failed: %v\n", err)
			return s
		}
		defer release()
	}
	fmt.Fprintln(sr.Stdout)
	sr.printer().printPage(exampleOf(s)) // the user can read it meanwhile
	if s.Indivisible {
		sr.makeCaseAndPrint(ctx, s, s)
		return s
	}
	small, effort, ok := sr.shrinkAndDescribe(ctx, s)
	if !ok {
		return s
	}
	sr.makeCaseAndPrint(ctx, s, small)
	if effort.Unconfirmed {
		return s
	}
	return small
}

// makeCaseAndPrint makes the case of a failed run from its smallest form, and prints the result. It does
// nothing if the run has no directory.
func (sr *Searcher) makeCaseAndPrint(ctx context.Context, s, small *runs.Summary) {
	if s.RunDir == "" || ctx.Err() != nil {
		return
	}
	w := sr.Stdout
	switch _, err := sr.verifier().makeAndSaveCase(ctx, s, small, sr.ShrinkBudget); {
	case err == nil:
		fmt.Fprintln(w, "case:", filepath.Join(s.RunDir, runs.CaseFile))
	case errors.Is(err, errNoCase):
		fmt.Fprintf(w, "%v; add -shrink=%v to the replay command to search longer\n", err, retryFactor*sr.ShrinkBudget)
	case ctx.Err() == nil:
		fmt.Fprintf(w, "making a case failed: %v\n", err)
	}
}

// shrinkAndDescribe shrinks a failed run, and prints the result. ok is false after an error.
func (sr *Searcher) shrinkAndDescribe(
	ctx context.Context, s *runs.Summary,
) (small *runs.Summary, effort shrink.Effort, ok bool) {
	w := sr.Stdout
	limit := fmt.Sprintf("%v of processor time", sr.ShrinkBudget)
	if s.Config.Wall {
		limit = sr.ShrinkBudget.String()
	}
	sr.Console.Line("shrinking %s for at most %s (-shrink=0 skips this)", s.Title(), limit)
	small, effort, err := sr.shrink(ctx, s, sr.ShrinkBudget)
	switch {
	case errors.Is(err, runs.ErrInternal):
		fmt.Fprintf(w, "shrinking failed: %v\n%s\n", err, runs.InternalAdvice)
	case err != nil:
		fmt.Fprintf(w, "shrinking failed: %v\n", err)
	case small == s && ctx.Err() != nil:
		fmt.Fprintf(w, "shrinking was cut short after %s; add -shrink=%v to the replay command to repeat it\n",
			phrase.Plural(effort.Attempts, "attempt"), sr.ShrinkBudget)
	case small == s:
		fmt.Fprintf(w, "found no smaller run with the same failure in %s\n", phrase.Plural(effort.Attempts, "attempt"))
	case small.Ops.Total() == s.Ops.Total() && len(small.Faults) == len(s.Faults):
		fmt.Fprintf(w, "shrinking simplified the run, which still has %s\n", shrink.Size(small))
	default:
		fmt.Fprintf(w, "shrunk to %s, from %s\n", shrink.Size(small), shrink.Size(s))
		if len(small.Conditions) > 0 {
			note := "settings that are not counted as faults, but may matter: " + strings.Join(small.Conditions, ", ")
			fmt.Fprintln(w, paragraph(note))
		}
	}
	if err == nil && effort.Unconfirmed {
		fmt.Fprintf(w, "the smaller run did not fail again, so the report shows the original one\n  to try it: %s\n",
			small.Replay)
	}
	if other := effort.Other; other != nil {
		line := "separate finding: an attempt failed another check: " + other.Cause().Name
		fmt.Fprintf(w, "%s\n  to see it: %s\n", paragraph(line), other.Replay)
	}
	if effort.InternalError != "" {
		fmt.Fprintf(w, "an attempt to shrink ended with an %s\n%s\n", effort.InternalError, runs.InternalAdvice)
	}
	if err == nil && effort.TimedOut && ctx.Err() == nil {
		fmt.Fprintf(w, "shrinking ran out of time after %s; add -shrink=%v to the replay command to continue\n",
			phrase.Plural(effort.Attempts, "attempt"), retryFactor*sr.ShrinkBudget)
	}
	return small, effort, err == nil
}

// shrinkExample shrinks s, which is the example of f, and returns a copy of f that describes the result.
func (sr *Searcher) shrinkExample(ctx context.Context, f Finding, s *runs.Summary) Finding {
	if small := sr.ShrinkAndPrint(ctx, s); small != s {
		original := f.Example
		f.Example = exampleOf(small)
		f.Example.Title = original.Title
		f.Example.Related = original.Related
		f.Example.Advice = original.Advice
		f.Example.Divergence = cmp.Or(small.Divergence, original.Divergence)
	}
	return f
}
