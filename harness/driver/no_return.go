package driver

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"ordeal/checker"
	"ordeal/checker/report"
	"ordeal/harness"
	"ordeal/harness/cases"
	"ordeal/harness/known"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// A failure is often detected long after its cause. The cause lies at the point of no return: the time from
// which on every future of the run fails. See harness.Future.
//
// One future that escapes proves that the point is later, whereas one that fails may have been unlucky. The
// search therefore keeps the latest escape, and the earliest time after it at which futures have failed:
//
//  1. It goes back from the failure by growing distances, until a future escapes.
//  2. It narrows the period between the two times, and repeats the later one as it does so.
//  3. It confirms the result. An escape moves the period forward, and the search resumes.
//  4. It tries a few earlier times, which show whether the failure was likely before.
//
// Some bugs need only their settings, so that even the earliest futures fail. The search then continues with
// a narrower question: from when on do the futures fail at the same time as the run?

const (
	// futuresMax bounds the runs of one search.
	futuresMax = 30
	// The search that follows shrinking gets as many runs as have futureEventsMax events together, judging
	// by the failed run. It does not begin with fewer than futuresMin.
	futureEventsMax = 500_000
	futuresMin      = 12
	// futuresPerBatch is the number of futures that are performed at a time. It does not depend on the
	// machine, so neither does the result.
	futuresPerBatch = 2
	// noReturnPrecision is the length to which the period is narrowed, and the first distance from the failure.
	noReturnPrecision = 10 * time.Millisecond
	// distanceGrowth is the factor between two distances from the failure.
	distanceGrowth = 10
	// earliestFuture is the earliest time of a future.
	earliestFuture = world.Time(time.Millisecond)
	// A time must have had trustedFailures before the period is narrowed further, and confirmedFailures in the
	// end.
	trustedFailures   = 2
	confirmedFailures = 4
)

// nextFutures returns the times of the next futures, the most urgent first, or nil if the point of no return
// has been found.
func nextFutures(f *report.Futures) (times []world.Time) {
	from, to := f.NoReturn()
	// The failure itself needs no confirmation.
	failures := confirmedFailures
	if to < f.FailedAt {
		failures = xslices.Count(f.Tried, func(future report.Future) bool {
			return to <= future.At && future.At <= to.Add(noReturnPrecision)
		})
	}
	switch isNarrow := to.Sub(from) <= noReturnPrecision; {
	case isNarrow:
		return slices.Repeat([]world.Time{to}, max(0, confirmedFailures-failures))
	case from == 0:
		distance := max(noReturnPrecision, distanceGrowth*f.FailedAt.Sub(to))
		return slices.Compact([]world.Time{before(f, distance), before(f, distanceGrowth*distance)})
	case failures < trustedFailures:
		return []world.Time{to, divide(f, from, to, 1.0/2)}
	}
	return []world.Time{divide(f, from, to, 1.0/3), divide(f, from, to, 2.0/3)}
}

// before returns the time of a future that precedes the failure by a distance, or else the earliest one.
func before(f *report.Futures, distance time.Duration) world.Time {
	return max(earliestFuture, f.FailedAt.Add(-distance))
}

// divide returns the time at a fraction of a period. A cause is more likely to be close to the failure, so the
// scale is logarithmic in the distance from it.
func divide(f *report.Futures, from, to world.Time, fraction float64) world.Time {
	far := float64(f.FailedAt.Sub(from))
	near := max(float64(f.FailedAt.Sub(to)), float64(noReturnPrecision)/2)
	return before(f, time.Duration(far*math.Pow(near/far, fraction)).Round(time.Microsecond))
}

// earlierFutures returns the times of the futures that complete the chart.
func earlierFutures(f *report.Futures) (times []world.Time) {
	from, _ := f.NoReturn()
	if from == 0 {
		return nil
	}
	for _, lead := range []time.Duration{0, 10 * noReturnPrecision, 100 * noReturnPrecision} {
		if at := from.Add(-lead); at >= earliestFuture {
			times = append(times, at, at)
		}
	}
	return times
}

// hasFutures reports whether the point of no return of a run can be searched: it has failed at a known time,
// later than the precision of the search, and can be repeated exactly.
func hasFutures(s *harness.Summary) bool {
	isExact := !s.Config.Wall && s.TraceHash != "" && s.Divergence == ""
	if s.Config.GoTest != nil {
		return false // it has no faults that could end
	}
	return s.Verdict == checker.FAIL && isExact && s.Times.Failure > world.Time(noReturnPrecision)
}

// searchFutures returns at most runsMax futures of a run, which show its point of no return. hasFutures
// must hold for the run.
func (d *Driver) searchFutures(ctx context.Context, s *harness.Summary, runsMax int) (_ *report.Futures, err error) {
	defer harness.RecoverInternal(&err)
	defer d.Console.Done()
	f := &report.Futures{FailedAt: s.Times.Failure}
	runs := 0 // including those without a verdict
	try := func(times []world.Time) {
		times = times[:min(len(times), runsMax-runs)]
		var results []report.Future
		results, err = d.tryFutures(ctx, s, times, uint64(runs+1))
		runs += len(times)
		f.Tried = append(f.Tried, results...)
		if from, _ := f.NoReturn(); f.Recurs || (from == 0 && len(nextFutures(f)) == 0) {
			f.CountSameOccurrence()
		}
		d.Console.Status("searching the point of no return: " + plural(runs, "run"))
	}
	for times := nextFutures(f); len(times) > 0 && runs < runsMax && err == nil; times = nextFutures(f) {
		try(times[:min(len(times), futuresPerBatch)])
	}
	if err == nil {
		try(earlierFutures(f))
	}
	if err == nil && len(f.Tried) == 0 {
		err = fmt.Errorf("none of %d futures had a verdict", runs)
	}
	return f, err
}

// tryFutures performs a future of a run at each of the times, with consecutive seeds. It returns them in
// that order, but omits those whose checks have not finished.
func (d *Driver) tryFutures(
	ctx context.Context, s *harness.Summary, times []world.Time, firstSeed uint64,
) (futures []report.Future, err error) {
	configs := make([]harness.Config, len(times))
	for i, at := range times {
		configs[i] = s.Config.WithoutFiles()
		configs[i].CutAt = 0
		configs[i].Future = harness.Future{At: at, Seed: firstSeed + uint64(i)}
	}
	results := make([]*harness.Summary, len(times))
	err = d.Runner().Each(ctx, slices.Values(configs), func(i int, result *harness.Summary) bool {
		results[i] = result
		return true
	})
	if err := cmp.Or(err, ctx.Err()); err != nil {
		return nil, err
	}
	isUnfinished := func(c checker.DueCheck) bool { return c.State == checker.Unfinished }
	for i, result := range results {
		// One cause can have several symptoms, of which the first ends the run.
		fails := cases.IDOf(s).In(result) || result.HasNewFailure()
		switch {
		case result.Kind == known.KindInternal:
			// A system that is already broken can also break its observers. The other futures still count.
			d.Console.Line("the future from %v has no verdict: %s", times[i], result.Reasons[0])
		case fails || (!result.Undecided() && !slices.ContainsFunc(result.Due, isUnfinished)):
			isDistant := result.Times.Failure.Sub(s.Times.Failure).Abs() > report.SameFailureWithin
			futures = append(futures, report.Future{At: times[i], Fails: fails, AtOtherTime: fails && isDistant})
		}
	}
	return futures, nil
}

// findNoReturn searches the point of no return of a run for which hasFutures holds, and adds it to the run's
// summary and files.
func (d *Driver) findNoReturn(ctx context.Context, s *harness.Summary, runsMax int) error {
	futures, err := d.searchFutures(ctx, s, runsMax)
	if err != nil {
		return fmt.Errorf("search the point of no return: %w", err)
	}
	s.Futures = futures
	if s.RunDir == "" {
		return nil
	}
	reportErr := harness.UpdateReport(s.RunDir, func(page *report.Data) { page.Futures = futures })
	return cmp.Or(harness.WriteSummary(s.RunDir, s), reportErr)
}

// printNoReturn calls findNoReturn if the run allows that, and prints the result or the error.
func (d *Driver) printNoReturn(ctx context.Context, s *harness.Summary) {
	if !hasFutures(s) {
		return
	}
	runsMax := min(futuresMax, int(futureEventsMax/max(1, s.Events)))
	if runsMax < futuresMin {
		fmt.Fprintln(d.Stdout, "point of no return: not searched in so long a run; `ordeal debug` does that")
		return
	}
	if err := d.findNoReturn(ctx, s, runsMax); err == nil {
		fmt.Fprintln(d.Stdout, describeNoReturn(s))
	} else if ctx.Err() == nil {
		fmt.Fprintln(d.Stdout, err)
	}
}

// describeNoReturn returns some lines about the point of no return of a run that has Futures.
func describeNoReturn(s *harness.Summary) string {
	lines := []string{Wrap("point of no return: "+s.Futures.String(), LineWidth, 2 /* indent */)}
	if len(nextFutures(s.Futures)) > 0 {
		runs := len(s.Futures.Tried)
		lines = append(lines, fmt.Sprintf("  %d runs were too few to confirm this; the point may be later", runs))
	}
	if from, to := s.Futures.NoReturn(); from != 0 {
		for _, cause := range report.Causes(s.Faults, from, to) {
			lines = append(lines, phrase.Clip("  at that point: "+cause, LineWidth))
		}
	}
	return strings.Join(lines, "\n")
}
