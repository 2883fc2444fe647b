package driver

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"ordeal/checker"
	"ordeal/checker/report"
	"ordeal/harness"
	"ordeal/harness/known"
)

// Shrink searches for the smallest run that fails in the same way as s, which Run must have
// returned. A smaller run has fewer faults, steps, actions and calls, a shorter duration, and simpler
// options. Shrink returns the summary of the smaller run, whose files are in the subdirectory
// ShrunkDir of the original run, or s if it finds no smaller run.
//
// The budget limits the sum of Summary.ProcessorS over the attempts, which may exceed it by a few
// runs. In real time, it limits the sum of their durations instead.
//
// Shrink returns a usage error unless the verdict of s is FAIL. If a smaller simulated run does not
// fail again when it is repeated, the system is not deterministic, and Shrink returns an error.
func (d *Driver) Shrink(ctx context.Context, s *harness.Summary, budget time.Duration) (*harness.Summary, error) {
	return newShrinker(d, budget).run(ctx, s)
}

// newShrinker returns a shrinker for one call of run.
func newShrinker(d *Driver, budget time.Duration) *shrinker {
	return &shrinker{driver: d, budget: budget, repetitions: map[uint64]uint64{}, irreplaceable: map[randomFault]int{}}
}

// run implements Driver.Shrink.
func (s *shrinker) run(ctx context.Context, original *harness.Summary) (_ *harness.Summary, err error) {
	defer harness.RecoverInternal(&err)
	if original.Verdict != checker.FAIL {
		return nil, harness.Usagef("only failed runs can be shrunk, but the verdict was %s", original.Verdict)
	}
	s.best, err = newFailedRun(original, 0 /* lag */)
	if err != nil {
		return nil, err
	}
	s.overhead = max(0, costOf(original)-original.Config.Duration)
	s.shrink(ctx)
	s.driver.Console.done()
	if s.err != nil || s.best.summary == original || ctx.Err() != nil {
		return original, s.err
	}

	c := s.best.config()
	if original.RunDir != "" {
		c.Out = filepath.Join(original.RunDir, harness.ShrunkDir)
		c.FailedOnly = true
	}
	small, err := s.confirm(ctx, c)
	if err != nil || original.RunDir == "" {
		return small, err
	}
	if err := s.driver.replayer().checkReplay(ctx, small); err != nil { // adds the messages and the stacks
		return small, err
	}
	return small, s.updateReports(original, small)
}

// confirm repeats the smallest run to write its files. In real time the failure may not recur
// within the budget; the directory then gets the summary of the earlier failure, for replay.
func (s *shrinker) confirm(ctx context.Context, c harness.Config) (*harness.Summary, error) {
	// The first attempt is made even if the budget is spent.
	for try := 0; try == 0 || (try < wallTries && s.spent < s.budget); try++ {
		result, err := s.driver.Run(ctx, c)
		if err != nil || result.Verdict == checker.FAIL {
			return result, err
		}
		if result.Kind == known.KindInternal {
			return nil, fmt.Errorf("%w in the smaller run: %s", harness.ErrInternal, result.Reasons[0])
		}
		if !c.Wall {
			return nil, fmt.Errorf("a smaller run failed, but its verdict was %s when repeated: "+
				"the system depends on something other than the seed, "+
				"such as a clock, a goroutine, map order, or state from an earlier run", result.Verdict)
		}
		s.spent += costOf(result)
	}
	best := s.best.summary
	if c.Out == "" {
		return best, nil
	}

	removeErr := harness.RemoveRun(c.Out)
	mkdirErr := os.MkdirAll(c.Out, 0o755)
	scheduleErr := os.WriteFile(filepath.Join(c.Out, harness.ScheduleFile), []byte(c.Schedule), 0o644)
	recordErr := s.driver.runner().Record(c, best)
	return best, errors.Join(removeErr, mkdirErr, scheduleErr, recordErr)
}

// updateReports describes the search in the reports and issues of the original and the shrunk run.
func (s *shrinker) updateReports(original, small *harness.Summary) error {
	search := report.Shrinking{Attempts: s.attempts, TimedOut: s.timedOut}
	// The issue of the original run is built from the data of the shrunk one.
	err := harness.UpdateReport(filepath.Join(original.RunDir, harness.ShrunkDir), func(page *report.Data) {
		page.Shrinking = &search
	})
	if err != nil {
		return err
	}
	return harness.UpdateReport(original.RunDir, func(page *report.Data) {
		search.RemovedFaults = removedFaults(page.Faults, small.Faults, failureTime(original).Seconds())
		page.Shrinking = &search
		page.Shrunk = &report.Link{Address: harness.ShrunkDir + "/" + harness.ReportFile, Text: sizeOf(small)}
	})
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
		} else if f.HasSource() {
			removed = append(removed, i)
		}
	}
	return removed
}
