package driver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"ordeal/checker"
	"ordeal/checker/report"
	"ordeal/harness"
)

// barWidth is the width of the progress bar, in characters.
const barWidth = 16

// search performs the runs that the flags select, replays the first failure of each kind, prints
// the results, and shrinks the most frequent of the worst failures. Failures that -known lists do
// not affect the verdict. After an error or a signal, it still reports the runs that have finished.
func (d *Driver) search(ctx context.Context) (checker.Verdict, error) {
	r := &searchResults{
		junit:   JUnit{Name: d.Name},
		began:   time.Now(),
		planned: d.Seeds * len(d.Workloads()) * d.Repetitions,
	}
	// The progress within a run is shown only if runs do not overlap.
	if d.Executor == nil || r.planned == 1 {
		d.OnProgress = func(p harness.Progress) {
			d.Console.Status(fmt.Sprintf("run %d, %.0f s: %d operations, %d faults  %s",
				r.tally.Count()+1, p.VirtualS, p.Ops, p.Faults, p.Fault))
		}
	}

	baseline, err := d.failWithoutFaults(ctx)
	if err != nil {
		return "", err
	}
	if baseline != nil {
		r.planned = 1
		err := d.addRun(ctx, r, baseline)
		d.Console.Done()
		return d.finishSearch(ctx, r, err)
	}

	failed, err := d.allocate(ctx)
	if err != nil {
		return "", err
	}
	if failed != nil {
		if err := d.addRun(ctx, r, failed); err != nil || d.UntilFail {
			d.Console.Done()
			return d.finishSearch(ctx, r, err)
		}
	}

	steering := d.NewSteering()
	var reportErr, preserveErr error
	configs := func(yield func(harness.Config) bool) {
		d.Configs(func(c harness.Config) bool {
			if !steering.Selects(c) {
				return true
			}
			// Save an earlier failure before the new run replaces its directory.
			preserveErr = d.preserveFailure(c.Out)
			return preserveErr == nil && yield(c)
		})
	}
	var found *harness.Summary
	err = d.Each(ctx, configs, func(_ int, s *harness.Summary) bool {
		if d.UntilFail && s.Verdict == checker.FAIL && s.Known == "" {
			found = s
			return false
		}
		steering.Learn(s)
		reportErr = d.addRun(ctx, r, s)
		return reportErr == nil
	})
	// The other runs are canceled first, since they would continue in vain during the replay.
	if found != nil {
		reportErr = d.addRun(ctx, r, found)
	}
	d.Console.Done()
	err = cmp.Or(err, reportErr, preserveErr)
	if err != nil && r.tally.Count() == 0 {
		return "", err
	}
	return d.finishSearch(ctx, r, err)
}

// failWithoutFaults performs the runs of Baseline, and returns the first with a failure that is not
// known, or nil. In a run with faults, such a failure would be attributed to whichever fault was
// active at the time. It also returns a run whose client does not work.
func (d *Driver) failWithoutFaults(ctx context.Context) (failed *harness.Summary, err error) {
	if d.Baseline == 0 || d.Nemesis == "none" || d.Schedule != "" {
		return nil, nil
	}
	var configs []harness.Config
	for _, workload := range d.Workloads() {
		c := d.withoutFaults(workload, d.Baseline, "-no-faults")
		if err := d.preserveFailure(c.Out); err != nil {
			return nil, err
		}
		configs = append(configs, c)
	}
	err = d.Each(ctx, slices.Values(configs), func(_ int, s *harness.Summary) bool {
		found := s.Verdict == checker.FAIL && s.Known == ""
		if found || s.Kind == harness.KindInvalidSetup {
			failed = s
		}
		return failed == nil
	})
	return failed, err
}

// withoutFaults returns a run of the first seed without faults that lasts at most limit. Its
// directory has the suffix, and is kept only if the run is not OK.
func (d *Driver) withoutFaults(workload string, limit time.Duration, suffix string) harness.Config {
	c := d.ConfigFor(workload, d.Seed).WithSchedule("")
	c.Duration = min(c.Duration, limit)
	c.FailedOnly = true
	if c.Out != "" {
		c.Out += suffix
	}
	return c
}

// searchResults accumulates the runs of a search.
type searchResults struct {
	// tally counts all runs.
	tally Tally
	// unlisted counts only verdicts, and takes a run with only listed failures as OK.
	unlisted Tally
	// kinds counts the failures of all runs by kind.
	kinds kindTable
	// failures groups the runs that are not OK in unlisted.
	failures Failures
	// unavailable has the reasons for the fault families that were unavailable in every run.
	unavailable []string
	// junit has a case for each run if -junit is set.
	junit JUnit
	// began is the start of the search.
	began time.Time
	// planned is the number of runs that the flags select.
	planned int
	// kept is the number of runs whose directories remain.
	kept int
}

// addRun counts and prints a finished run, and replays it if it is the first failure of its kind.
// An error does not stop the remaining steps; addRun returns the first one.
func (d *Driver) addRun(ctx context.Context, r *searchResults, s *harness.Summary) error {
	r.tally.Add(s)
	// Keep the intersection of the unavailable families of all runs.
	if r.tally.Count() == 1 {
		r.unavailable = slices.Clone(s.Unavailable)
	}
	r.unavailable = slices.DeleteFunc(r.unavailable, func(reason string) bool {
		return !slices.Contains(s.Unavailable, reason)
	})

	verdict := s.Verdict
	err := r.kinds.add(d, s)
	if s.Known == harness.KnownListed {
		verdict = checker.OK
	} else {
		first := r.failures.Add(s)
		if first && s.Verdict == checker.FAIL {
			replayErr := d.CheckReplay(ctx, s)
			err = cmp.Or(err, replayErr)
		}
	}
	r.unlisted.Add(&harness.Summary{Verdict: verdict})
	if s.RunDir != "" {
		r.kept++
	}
	if d.JUnit != "" {
		r.junit.Add(s.Workload, s.Title(), s.WallS, verdict, s.Reason(), s.Replay)
	}

	printErr := d.PrintRun(s)
	d.Console.Status(d.progress(&r.tally, r.planned, time.Since(r.began)))
	return cmp.Or(err, printErr)
}

// finishSearch prints and writes the results, and shrinks the first of the failures. err is the
// error that ended the search, or nil; it takes precedence over later errors.
//
// If runs that were planned did not finish, the verdict is at best INCONCLUSIVE.
func (d *Driver) finishSearch(ctx context.Context, r *searchResults, err error) (checker.Verdict, error) {
	verdict := r.unlisted.Verdict()
	notes := slices.Concat(d.describeUnavailable(r.unavailable), r.kinds.notes(d, r.failures))
	// A signal is a normal way to end an open-ended search, but it leaves a fixed one incomplete.
	openEnded := d.UntilFail || d.For > 0
	cutShort := err != nil || (ctx.Err() != nil && !openEnded)
	if left := r.planned - r.tally.Count(); left > 0 && cutShort {
		verdict = checker.Worst(verdict, checker.INCONCLUSIVE)
		note := fmt.Sprintf("%d of %d runs did not finish", left, r.planned)
		notes = append(notes, note)
		r.junit.AddError("runs", "unfinished", note)
	} else if ctx.Err() != nil {
		notes = append(notes, "the search was interrupted")
	}
	notes = append(notes, d.describeFiles(&r.tally, r.failures, r.kept)...)

	coverageErr := r.tally.Coverage.Write(d.Out)
	err = cmp.Or(err, coverageErr)
	if !d.JSON {
		d.PrintTally(&r.tally, time.Since(r.began), verdict, notes...)
		r.failures.Print(d.Stdout)
	}
	if d.JUnit != "" {
		junitErr := r.junit.Write(d.JUnit)
		err = cmp.Or(err, junitErr)
	}
	if err == nil && verdict == checker.FAIL {
		d.ShrinkAndPrint(ctx, r.failures[0].Summary)
	}
	return verdict, err
}

// describeFiles returns lines about the files that a search has written. kept is the number of runs
// whose directories remain.
func (d *Driver) describeFiles(t *Tally, failures Failures, kept int) (lines []string) {
	if len(failures) == 0 && kept > 0 {
		pattern := filepath.Join(d.Out, "*", harness.ReportFile)
		lines = append(lines, fmt.Sprintf("reports for %s: %s", plural(kept, "run"), pattern))
	}
	if t.Coverage.Runs > 0 && d.Out != "" {
		lines = append(lines, "coverage: "+filepath.Join(d.Out, harness.CoveragePage))
	}
	return lines
}

// PrintRun prints a summary if -json or -v is set. It first clears the status line, which would
// otherwise mix with the output.
func (d *Driver) PrintRun(s *harness.Summary) (err error) {
	if d.JSON {
		d.Console.Done()
		return harness.WriteJSON(d.Stdout, s)
	}
	if d.Verbose {
		d.Console.Done()
		_, err = fmt.Fprintln(d.Stdout, s)
	}
	return err
}

// progress returns the status line of a search. It has a bar and an estimate of the remaining time,
// unless the search has no fixed end. At least one run must have finished.
func (d *Driver) progress(t *Tally, planned int, elapsed time.Duration) string {
	share := float64(t.Count()) / float64(planned)
	if d.For > 0 {
		// The search ends with its runs or its time, whichever is used up first.
		share = min(1, max(share, elapsed.Seconds()/d.For.Seconds()))
	} else if d.UntilFail && !IsSet(d.FlagSet, "seeds") {
		return t.Headline(elapsed)
	}
	bar := strings.Repeat("#", int(share*barWidth))
	left := time.Duration(float64(elapsed) * (1 - share) / share)
	return fmt.Sprintf("[%-*s] %s; %v left", barWidth, bar, t.Headline(elapsed), left.Round(time.Second))
}

// describeUnavailable returns lines about the requested faults that the system does not support.
// Unless -v is set, it may replace the reasons with a count.
func (d *Driver) describeUnavailable(reasons []string) []string {
	const listedMax = 3
	// The reasons are listed only on request, or for a few families that the user has named.
	countOnly := d.Nemesis == harness.DefaultNemesis || len(reasons) > listedMax
	if len(reasons) > 0 && countOnly && !d.Verbose {
		return []string{fmt.Sprintf("unavailable fault families: %d (-v lists the reasons)", len(reasons))}
	}
	return reasons
}

// preserveFailure renames dir if it holds a run that failed in real time, which cannot be
// reproduced exactly. The new name is dir with the first unused suffix of the form "-failed-1". Any
// other run in dir is left for the new run to replace.
func (d *Driver) preserveFailure(dir string) error {
	if dir == "" {
		return nil
	}
	s, err := harness.ReadSummary(dir)
	if err != nil {
		return nil // RemoveRun decides whether dir may be replaced
	}
	// A simulated run whose process died has no trace hash either, but it also has no duration.
	realTime := s.TraceHash == "" && s.VirtualS != 0
	if s.Verdict != checker.FAIL || !realTime {
		return nil
	}

	for n := 1; ; n++ {
		s.RunDir = fmt.Sprintf("%s-failed-%d", dir, n)
		if _, err := os.Lstat(s.RunDir); err != nil {
			break
		}
	}
	if err := os.Rename(dir, s.RunDir); err != nil {
		return fmt.Errorf("keep the earlier failed run: %w", err)
	}
	d.Console.Line("moved the earlier run in %s, which failed in real time, to %s", dir, s.RunDir)

	// The replay command names the directory, in both the summary and the report.
	s.Replay = strings.Replace(s.Replay, dir, s.RunDir, 1)
	summaryErr := harness.WriteSummary(s.RunDir, s)
	reportErr := harness.UpdateReport(s.RunDir, func(page *report.Data) { page.Replay = s.Replay })
	return errors.Join(summaryErr, reportErr)
}
