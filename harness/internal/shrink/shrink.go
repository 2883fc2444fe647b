// Package shrink reduces a failed run to a small one that fails in the same way.
//
// Shrinking keeps the smallest failing run so far, and tries smaller candidates that it derives from
// that run. It adopts the first candidate that fails in the same way, and continues from there.
//
//  1. While a simulated run is large, it samples random reductions (sample.go). Most of them look for
//     the same failure in a small world (small_world.go).
//  2. It cuts the run right after the failure. This changes nothing before the failure, so a
//     simulated run fails again.
//  3. It removes parts of the run, in rounds. A round begins with guesses whose runs are cheap, such as the
//     failing step alone. It then applies delta debugging (Zeller and Hildebrandt, "Simplifying and
//     Isolating Failure-Inducing Input", 2002) to each kind of part. The failing keys, regions and
//     nodes decide which parts are removed first. Faults that affect a percentage of the messages
//     give way to single messages; see messages.go.
//  4. It simplifies the remaining calls and faults, and the system's settings.
//
// Any removal changes the timing of all that follows, so a candidate may pass although it has all
// that the failure needs. A candidate that is proposed again therefore gets another second seed, and
// a large run gets several rounds even if they gain nothing. A small one gets few further attempts.
//
// search.go has the order of the attempts, and attempts.go performs them. parts.go ranks the parts
// of a run, and run.go removes them. candidates.go proposes runs with fewer parts, and shorten.go
// runs that take less time.
package shrink

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"time"

	"ordeal/checker"
	"ordeal/checker/report"
	"ordeal/harness/known"
	"ordeal/harness/runs"
	"ordeal/nemesis"
	"ordeal/world"
)

// Options configures Run.
type Options struct {
	// Runner performs the runs.
	Runner runs.Runner
	// Budget limits the sum of Summary.Cost over the attempts, which may exceed it by a few runs.
	Budget time.Duration
	// Passes shrink the system's own options.
	Passes []runs.ShrinkPass
	// Status, if not nil, receives the progress.
	Status func(text string)
	// Inspect, if not nil, adds details such as messages to the files of the smaller run.
	Inspect func(context.Context, *runs.Summary) error
}

// Effort describes the attempts of a call of Run.
type Effort struct {
	// Attempts counts the attempts.
	Attempts int
	// TimedOut is set if the budget has prevented an attempt.
	TimedOut bool
	// Unconfirmed is set if the smallest run, in real time, has not failed again. Its directory then has no
	// report, and the report of the original run is unchanged.
	Unconfirmed bool
	// InternalError is the reason of the latest attempt that has ended with an internal error, or "".
	InternalError string
	// Other is the smallest attempt that has failed a check which the original run has not, or nil. It
	// may show another bug. Its files are in the subdirectory OtherFailureDir of the original run.
	Other *runs.Summary
}

// Run searches for the smallest run that fails in the same way as original, which a Runner must have
// returned. A smaller run has fewer faults, steps, actions and calls, a shorter duration, and simpler
// options. Its files are in the subdirectory ShrunkDir of the original run. Run returns original if
// it finds no smaller run.
//
// Run returns a usage error unless the verdict of original is FAIL. If a smaller simulated run does
// not fail again when it is repeated, the system is not deterministic, and Run returns an error.
func Run(ctx context.Context, original *runs.Summary, opts Options) (*runs.Summary, Effort, error) {
	s := &shrinker{Options: opts, repetitions: map[uint64]uint64{}, irreplaceable: map[randomFault]int{}}
	small, err := s.run(ctx, original)
	return small, s.Effort, err
}

// Trim returns the configuration and the plan of a failed run, without what follows its failure by
// more than lag. It returns an error if the summary's plan is invalid.
func Trim(s *runs.Summary, lag time.Duration) (runs.Config, nemesis.Plan, error) {
	r, err := newFailedRun(s, lag)
	if err != nil {
		return runs.Config{}, nemesis.Plan{}, err
	}
	c := r.trimmed()
	c.LastStage = ""
	c.Unprobed = false
	return c.Config, c.plan, nil
}

// run implements Run.
func (s *shrinker) run(ctx context.Context, original *runs.Summary) (_ *runs.Summary, err error) {
	defer runs.RecoverInternal(&err)
	if original.Verdict != checker.FAIL {
		return nil, runs.Usagef("only failed runs can be shrunk, but the verdict was %s", original.Verdict)
	}
	if original.Indivisible {
		return original, nil
	}
	s.best, err = newFailedRun(original, 0 /* lag */)
	if err != nil {
		return nil, err
	}
	s.original = s.best
	s.shown = s.best.size
	s.rng = rand.New(rand.NewPCG(original.Seed, original.Config.SecondSeed))
	s.overhead = max(0, original.Cost()-original.Config.Duration)
	s.shrink(ctx)
	if s.Other != nil && original.RunDir != "" && s.err == nil && ctx.Err() == nil {
		s.err = s.saveOther(ctx, filepath.Join(original.RunDir, runs.OtherFailureDir))
	}
	if s.err != nil || s.best.summary == original || ctx.Err() != nil {
		return original, s.err
	}

	// Only the very same configuration is sure to fail again. Even a plan that is given as text, instead
	// of being generated, changes the run of a simulated server.
	c := s.best.summary.Config.WithoutFiles()
	if original.RunDir != "" {
		c.Out = filepath.Join(original.RunDir, runs.ShrunkDir)
		c.FailedOnly = true
	}
	small, err := s.confirm(ctx, c)
	if err != nil || original.RunDir == "" || s.Unconfirmed {
		return small, err
	}
	if s.Inspect != nil {
		if err := s.Inspect(ctx, small); err != nil {
			return small, err
		}
	}
	return small, s.updateReports(original, small)
}

// saveOther writes the files of s.Other to dir. A run in real time is not repeated for that.
func (s *shrinker) saveOther(ctx context.Context, dir string) error {
	c := s.Other.Config
	c.Out = dir
	if !c.Wall {
		again, err := s.Runner.Run(ctx, c)
		if err != nil || again.Verdict == checker.FAIL {
			s.Other = again
			return err
		}
	}
	return s.saveSummary(c, s.Other)
}

// confirm repeats the smallest run to write its files. In real time the failure may not recur
// within the budget; the directory then gets the summary of the earlier failure, for replay.
func (s *shrinker) confirm(ctx context.Context, c runs.Config) (*runs.Summary, error) {
	// The first attempt is made even if the budget is spent.
	for try := 0; try == 0 || (try < wallTries && s.spent < s.Budget); try++ {
		result, err := s.Runner.Run(ctx, c)
		if err != nil || result.Verdict == checker.FAIL {
			return result, err
		}
		if result.Kind == known.KindInternal {
			return nil, fmt.Errorf("%w in the smaller run: %s", runs.ErrInternal, result.Reasons[0])
		}
		if !c.Wall {
			return nil, fmt.Errorf("a smaller run failed, but its verdict was %s when repeated: "+
				"the system depends on something other than the seed, "+
				"such as a clock, a goroutine, map order, or state from an earlier run", result.Verdict)
		}
		s.spent += result.Cost()
	}
	s.Unconfirmed = true
	best := s.best.summary
	if c.Out == "" {
		return best, nil
	}
	return best, s.saveSummary(c, best)
}

// saveSummary makes c.Out the directory of an attempt, with only the files that a replay needs.
func (s *shrinker) saveSummary(c runs.Config, attempt *runs.Summary) error {
	removeErr := runs.RemoveRun(c.Out)
	mkdirErr := os.MkdirAll(c.Out, 0o755)
	scheduleErr := os.WriteFile(filepath.Join(c.Out, runs.ScheduleFile), []byte(c.Schedule), 0o644)
	recordErr := s.Runner.Record(c, attempt)
	return errors.Join(removeErr, mkdirErr, scheduleErr, recordErr)
}

// updateReports describes the search in the reports and issues of the original and the shrunk run.
func (s *shrinker) updateReports(original, small *runs.Summary) error {
	search := report.Shrinking{Attempts: s.Attempts, TimedOut: s.TimedOut}
	// The issue of the original run is built from the data of the shrunk one.
	err := runs.UpdateReport(filepath.Join(original.RunDir, runs.ShrunkDir), func(page *report.Data) {
		page.Shrinking = &search
	})
	if err != nil {
		return err
	}
	return runs.UpdateReport(original.RunDir, func(page *report.Data) {
		search.RemovedFaults = removedFaults(page.Faults, small.Faults, original.FailureTime().Seconds())
		page.Shrinking = &search
		page.Shrunk = &report.Link{Address: runs.ShrunkDir + "/" + runs.ReportFile, Text: Size(small)}
	})
}

// removedFaults returns the indexes of the original faults that were not kept. Shrinking moves faults
// in time, so among equal faults, the last ones before the failure count as kept.
func removedFaults(original, kept []world.FaultRecord, failedS float64) (removed []int) {
	left := map[string]int{}
	for _, f := range kept {
		left[cmp.Or(f.Resolved, f.Fault)]++
	}
	for i, f := range slices.Backward(original) {
		if text := cmp.Or(f.Resolved, f.Fault); f.AtS <= failedS && left[text] > 0 {
			left[text]--
		} else if f.HasSource() {
			removed = append(removed, i)
		}
	}
	return removed
}
