package driver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"ordeal/checker"
	"ordeal/checker/report"
	"ordeal/harness"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/workloads"
)

// wallTries is how often a smaller run is attempted in real time. One failure is enough to accept
// it.
const wallTries = 3

// retryFactor multiplies a budget that was too short, for the suggested next one.
const retryFactor = 4

// Shrink searches for the smallest run that fails in the same way as s, which Run must have
// returned. A smaller run has fewer faults and calls, a shorter duration, and simpler options.
// The search takes at most the budget plus a few runs. Shrink returns the summary of the smaller
// run, whose files are in the subdirectory ShrunkDir of the original run, or s if it finds no
// smaller run.
//
// Shrink returns a usage error unless the verdict of s is FAIL. If a smaller simulated run does not
// fail again when it is repeated, the system is not deterministic, and Shrink returns an error.
func (d *Driver) Shrink(ctx context.Context, s *harness.Summary, budget time.Duration) (*harness.Summary, error) {
	return d.shrinkWith(ctx, new(shrinker), s, budget)
}

// shrinkWith implements Shrink. It leaves the state of the search in search.
func (d *Driver) shrinkWith(
	ctx context.Context, search *shrinker, s *harness.Summary, budget time.Duration,
) (_ *harness.Summary, err error) {
	defer harness.RecoverInternal(&err)
	if s.Verdict != checker.FAIL {
		return nil, harness.Usagef("only failed runs can be shrunk, but the verdict was %s", s.Verdict)
	}
	plan, err := nemesis.ParsePlan(s.Schedule)
	if err != nil {
		return nil, err
	}

	budgetCtx, cancel := context.WithTimeout(ctx, budget)
	defer cancel()
	c := s.Config.WithSchedule(s.Schedule)
	// Candidates write no files; confirm repeats the best one to do so.
	c.Out = ""
	c.Trace = ""
	c.Replay = ""
	c.OnProgress = nil
	*search = shrinker{
		driver:   d,
		best:     candidate{Config: c, faults: plan.Schedule},
		summary:  s,
		overhead: time.Duration(s.WallS*float64(time.Second)) - c.Duration,
	}
	search.shrink(budgetCtx)
	d.Console.done()
	if search.err != nil || search.summary == s || ctx.Err() != nil {
		return s, search.err
	}

	c = search.best.Config
	if s.RunDir != "" {
		c.Out = filepath.Join(s.RunDir, harness.ShrunkDir)
		c.FailedOnly = true
	}
	small, err := d.confirm(ctx, budgetCtx, c, search.summary)
	if err == nil && s.RunDir != "" {
		err = search.updateReports(s, small)
	}
	return small, err
}

// updateReports describes the search in the reports and issues of the original and the shrunk run.
func (s *shrinker) updateReports(original, small *harness.Summary) error {
	search := report.Shrinking{Attempts: s.runs, TimedOut: s.timedOut}
	// The issue of the original run is built from the data of the shrunk one.
	err := harness.UpdateReport(filepath.Join(original.RunDir, harness.ShrunkDir), func(page *report.Data) {
		page.Shrinking = &search
	})
	if err != nil {
		return err
	}
	return harness.UpdateReport(original.RunDir, func(page *report.Data) {
		search.RemovedFaults = removedFaults(page.Faults, small.Faults, failureTime(original))
		page.Shrinking = &search
		page.Shrunk = &report.Link{Address: harness.ShrunkDir + "/" + harness.ReportFile, Text: sizeOf(small)}
	})
}

// failureTime returns the time of a failure in seconds on the run's clock. If that is unknown, it
// returns the end of the run.
func failureTime(s *harness.Summary) float64 {
	return cmp.Or(s.Times.Failure.Seconds(), s.VirtualS)
}

// removedFaults returns the indexes of the original faults that were not kept. Shrinking moves faults
// in time, so among equal faults, the last ones before the failure count as kept.
func removedFaults(original, kept []harness.Fault, failedS float64) (removed []int) {
	left := map[string]int{}
	for _, f := range kept {
		left[f.Fault]++
	}
	for i, f := range slices.Backward(original) {
		if f.AtS <= failedS && left[f.Fault] > 0 {
			left[f.Fault]--
		} else {
			removed = append(removed, i)
		}
	}
	return removed
}

// hasTimeFor reports whether a run may start. A run in real time cannot be canceled, so it must be
// performed and confirmed before the deadline. ctx must have a deadline. A simulated run may always
// start.
func (s *shrinker) hasTimeFor(ctx context.Context, c harness.Config) bool {
	end, _ := ctx.Deadline()
	return !c.Wall || time.Until(end) >= 2*c.Duration+s.overhead
}

// confirm repeats the smallest run to write its files. In real time the failure may not recur
// within the budget; the directory then gets the summary of the earlier failure, for replay.
//
// ctx cancels the runs, while budget only prevents further attempts.
func (d *Driver) confirm(
	ctx, budget context.Context, c harness.Config, best *harness.Summary,
) (*harness.Summary, error) {
	for try := range wallTries {
		// The first attempt is made even if the budget is spent.
		if try > 0 && budget.Err() != nil {
			break
		}
		s, err := d.Run(ctx, c)
		if err != nil || s.Verdict == checker.FAIL {
			return s, err
		}
		if s.Kind == harness.KindInternal {
			return nil, fmt.Errorf("%w in the smaller run: %s", harness.ErrInternal, s.Reasons[0])
		}
		if !c.Wall {
			return nil, fmt.Errorf("a smaller run failed, but its verdict was %s when repeated: "+
				"the system depends on something other than the seed, "+
				"such as a clock, a goroutine, map order, or state from an earlier run", s.Verdict)
		}
	}
	if c.Out == "" {
		return best, nil
	}

	removeErr := harness.RemoveRun(c.Out)
	mkdirErr := os.MkdirAll(c.Out, 0o755)
	scheduleErr := os.WriteFile(filepath.Join(c.Out, harness.ScheduleFile), []byte(c.Schedule), 0o644)
	recordErr := d.runner().Record(c, best)
	return best, errors.Join(removeErr, mkdirErr, scheduleErr, recordErr)
}

// ShrinkAndPrint shrinks a failed run for the duration of -shrink, and prints the size and the faults
// of the result. It returns the smaller run, or else s. It does nothing if that duration is 0 or the
// run has not failed. Errors are printed instead of returned, so that they do not hide the verdict.
func (d *Driver) ShrinkAndPrint(ctx context.Context, s *harness.Summary) *harness.Summary {
	if d.shrinkBudget == 0 || s.Verdict != checker.FAIL || ctx.Err() != nil {
		return s
	}
	w := d.Stdout
	fmt.Fprintln(w)
	d.Console.Line("shrinking %s for at most %v (-shrink=0 skips this)", s.Title(), d.shrinkBudget)
	var search shrinker
	small, err := d.shrinkWith(ctx, &search, s, d.shrinkBudget)
	switch {
	case errors.Is(err, harness.ErrInternal):
		fmt.Fprintf(w, "shrinking failed: %v\n%s\n", err, harness.InternalAdvice)
	case err != nil:
		fmt.Fprintf(w, "shrinking failed: %v\n", err)
	case small == s:
		fmt.Fprintf(w, "found no smaller run with the same failure in %s\n", plural(search.runs, "attempt"))
	default:
		fmt.Fprintf(w, "shrunk to %s, from %s\n", sizeOf(small), sizeOf(s))
		printSteps(w, small)
	}
	if search.internalError != "" {
		fmt.Fprintf(w, "an attempt to shrink ended with an %s\n%s\n", search.internalError, harness.InternalAdvice)
	}
	if err != nil {
		return s
	}
	if search.timedOut && ctx.Err() == nil {
		fmt.Fprintf(w, "shrinking ran out of time after %s; add -shrink=%v to the replay command to continue\n",
			plural(search.runs, "attempt"), retryFactor*d.shrinkBudget)
	}
	return small
}

// printSteps prints the last faults of a shrunk run, and then its failure.
func printSteps(w io.Writer, s *harness.Summary) {
	const (
		faultsMax = 10
		// indent is the width of a step's time.
		indent = len("  10.000 s  ")
	)
	faults := xslices.Filter(s.Faults, func(f harness.Fault) bool { return f.Skipped == "" })
	if earlier := len(faults) - faultsMax; earlier > 0 {
		fmt.Fprintf(w, "%*s(%s)\n", indent, "", plural(earlier, "earlier fault"))
		faults = faults[earlier:]
	}
	for _, f := range faults {
		text := strings.TrimSuffix(f.Title()+": "+f.Evidence, ": ")
		fmt.Fprintln(w, Clip(fmt.Sprintf("  %6.3f s  %s", f.AtS, text), lineWidth))
	}
	fmt.Fprintf(w, "%*s%s\n", indent, "failure  ", Wrap(describeFailure(exampleOf(s)), lineWidth-indent, indent))
}

// sizeOf describes the size of a run, such as "40 operations of 1 client and 2 faults in 300ms".
func sizeOf(s *harness.Summary) string {
	return fmt.Sprintf("%s of %s and %s in %v", plural(operationsOf(s), "operation"),
		plural(clientsOf(s.Config), "client"), plural(s.Attempted(), "fault"), s.Config.Duration.Round(time.Millisecond))
}

// operationsOf returns the number of operations of a failed run, including the generated ones.
func operationsOf(s *harness.Summary) int {
	if s.Script == nil {
		return s.Ops.All()
	}
	isGenerated := func(l workloads.Line) bool { return l.Kind == workloads.CallGenerated }
	return s.Ops.All() + len(xslices.Filter(s.Script.Lines, isGenerated))
}

// clientsOf returns the number of clients that make calls.
func clientsOf(c harness.Config) int {
	if c.Script == nil {
		return c.Clients
	}
	active := map[string]bool{}
	for _, l := range c.Script.Lines {
		active[fmt.Sprint(l.Workload, l.Client)] = true
	}
	return len(active)
}

// plural returns a count with its noun, such as "1 run" or "2 runs".
func plural(n int, noun string) string { return nemesis.Plural(uint64(n), noun) }
