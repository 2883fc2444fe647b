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
// the results, and shrinks the most frequent of the worst failures. Failures that -known lists do not
// affect the verdict.
func (d *Driver) search(ctx context.Context) (checker.Verdict, error) {
	var tally, unlisted Tally // the latter counts a run with only listed failures as OK
	known := knownCounts{}
	var failures Failures
	var unavailable []string // fault families that were unavailable in every run
	junit := JUnit{Name: d.Name}
	began, planned, kept := time.Now(), d.Seeds*len(d.Workloads())*d.Repetitions, 0
	if d.Executor == nil || planned == 1 {
		d.OnProgress = func(p harness.Progress) {
			d.Console.Status(fmt.Sprintf("run %d, %.0f s: %d operations, %d faults  %s", tally.Count()+1, p.VirtualS, p.Ops, p.Faults, p.Fault))
		}
	}
	var reportErr, preserveErr error
	configs := func(yield func(harness.Config) bool) {
		d.Configs(func(c harness.Config) bool {
			preserveErr = d.preserveFailure(c.Out)
			return preserveErr == nil && yield(c)
		})
	}
	err := d.Each(ctx, configs, func(_ int, s *harness.Summary) bool {
		if tally.Add(s); tally.Count() == 1 {
			unavailable = slices.Clone(s.Unavailable)
		}
		unavailable = slices.DeleteFunc(unavailable, func(why string) bool { return !slices.Contains(s.Unavailable, why) })
		verdict := s.Verdict
		if reportErr = known.add(d, s); s.Known == harness.KnownListed {
			verdict = checker.OK
		} else if failures.Add(s) && s.Verdict == checker.FAIL {
			reportErr = cmp.Or(reportErr, d.CheckReplay(ctx, s))
		}
		unlisted.Add(&harness.Summary{Verdict: verdict})
		if d.favorWorkload(s); s.RunDir != "" {
			kept++
		}
		if d.JUnit != "" {
			junit.Add(s.Workload, s.Title(), s.WallS, verdict, s.Reason(), s.Replay)
		}
		reportErr = cmp.Or(reportErr, d.PrintRun(s))
		d.Console.Status(d.progress(&tally, planned, time.Since(began)))
		return reportErr == nil && !(d.UntilFail && s.Verdict == checker.FAIL && s.Known == "")
	})
	d.Console.Done()
	if err = cmp.Or(err, reportErr, preserveErr); err != nil && tally.Count() == 0 {
		return "", err
	}
	verdict, notes := unlisted.Verdict(), slices.Concat(d.describeUnavailable(unavailable), known.notes(d, failures))
	if left := planned - tally.Count(); left > 0 && (err != nil || ctx.Err() != nil && !d.UntilFail && d.For == 0) {
		verdict = checker.Worst(verdict, checker.INCONCLUSIVE)
		notes = append(notes, fmt.Sprintf("%d of %d runs did not finish", left, planned))
		junit.AddError("runs", "unfinished", notes[len(notes)-1])
	} else if ctx.Err() != nil {
		notes = append(notes, "the search was interrupted")
	}
	notes, err = append(notes, d.describeFiles(&tally, failures, kept)...), cmp.Or(err, tally.Coverage.Write(d.Out))
	if !d.JSON {
		d.PrintTally(&tally, time.Since(began), verdict, notes...)
		failures.Print(d.Stdout)
	}
	if d.JUnit != "" {
		err = cmp.Or(err, junit.Write(d.JUnit))
	}
	if err == nil && verdict == checker.FAIL {
		d.ShrinkAndPrint(ctx, failures[0].Summary)
	}
	return verdict, err
}

// describeFiles returns lines about the files that a search has written. kept is the number of runs
// whose directories remain.
func (d *Driver) describeFiles(t *Tally, failures Failures, kept int) (lines []string) {
	if len(failures) == 0 && kept > 0 {
		lines = append(lines, fmt.Sprintf("reports for %s: %s", plural(kept, "run"), filepath.Join(d.Out, "*", harness.ReportFile)))
	}
	if t.Coverage.Runs > 0 && d.Out != "" {
		lines = append(lines, "coverage: "+filepath.Join(d.Out, harness.CoveragePage))
	}
	return lines
}

// extraSeedsMax bounds the additional seeds of a workload in each round.
const extraSeedsMax = 6

// favorWorkload gives a run's workload one more seed per round if the run has a new kind of listed
// failure. Bugs cluster, so a search that passes over known failures spends more time on the part of
// the API that has many. A search for a fixed number of seeds is not affected.
func (d *Driver) favorWorkload(s *harness.Summary) {
	if d.UntilFail && !IsSet(d.FlagSet, "seeds") && s.Known == harness.KnownListed && !slices.Contains(d.listedKinds, s.Kind) {
		d.listedKinds, d.favored = append(d.listedKinds, s.Kind), append(d.favored, s.Workload)
	}
}

// PrintRun prints a summary if -json or -v is set.
func (d *Driver) PrintRun(s *harness.Summary) (err error) {
	if d.JSON {
		d.Console.Done()
		return harness.WriteJSON(d.Stdout, s)
	} else if d.Verbose {
		d.Console.Done()
		_, err = fmt.Fprintln(d.Stdout, s)
	}
	return err
}

// progress returns the status line of a search.
func (d *Driver) progress(t *Tally, planned int, elapsed time.Duration) string {
	share := float64(t.Count()) / float64(planned)
	if d.For > 0 {
		share = min(1, max(share, elapsed.Seconds()/d.For.Seconds()))
	} else if d.UntilFail && !IsSet(d.FlagSet, "seeds") {
		return t.Headline(elapsed)
	}
	bar, left := strings.Repeat("#", int(share*barWidth)), time.Duration(float64(elapsed)*(1-share)/share)
	return fmt.Sprintf("[%-*s] %s; %v left", barWidth, bar, t.Headline(elapsed), left.Round(time.Second))
}

// describeUnavailable returns lines about the requested faults that the system does not support.
func (d *Driver) describeUnavailable(reasons []string) []string {
	const listedMax = 3
	if len(reasons) > 0 && !d.Verbose && (d.Nemesis == harness.DefaultNemesis || len(reasons) > listedMax) {
		return []string{fmt.Sprintf("unavailable fault families: %d (-v lists the reasons)", len(reasons))}
	}
	return reasons
}

// preserveFailure renames dir if it holds a run that failed in real time, which cannot be reproduced
// exactly. The new name is dir with the first unused suffix of the form "-failed-1".
func (d *Driver) preserveFailure(dir string) error {
	s, err := harness.ReadSummary(dir)
	if dir == "" || err != nil || s.Verdict != checker.FAIL || s.TraceHash != "" || s.VirtualS == 0 {
		return nil // RemoveRun decides whether dir may be replaced
	}
	for n := 1; err == nil; n++ {
		s.RunDir = fmt.Sprintf("%s-failed-%d", dir, n)
		_, err = os.Lstat(s.RunDir)
	}
	if err := os.Rename(dir, s.RunDir); err != nil {
		return fmt.Errorf("keep the earlier failed run: %w", err)
	}
	d.Console.Line("moved the earlier run in %s, which failed in real time, to %s", dir, s.RunDir)
	s.Replay = strings.Replace(s.Replay, dir, s.RunDir, 1)
	return errors.Join(harness.WriteSummary(s.RunDir, s),
		harness.UpdateReport(s.RunDir, func(page *report.Data) { page.Replay = s.Replay }))
}
