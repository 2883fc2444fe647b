package search

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"ordeal/checker"
	"ordeal/harness/known"
	"ordeal/harness/runs"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
)

// FailedEndsSearch reports whether a search will perform no runs if the failure of Failed is new. An
// unattended search continues if that run had successes and faults, because its failure may be a rare one.
func (sr *Searcher) FailedEndsSearch() bool {
	if sr.Failed == nil {
		return false
	}
	return !sr.Unattended || sr.UntilFail || sr.Failed.Ops.Ok == 0 || sr.Failed.Attempted() == 0
}

// clearestFailure returns Failed or, if that has a wrong result without any fault, a run of Baseline that
// fails too. Such a run has calls that can be shrunk, and enough load to tell a fix from a higher threshold.
func (s *search) clearestFailure(ctx context.Context) *runs.Summary {
	if s.Baseline == 0 || s.Failed.Ops.Ok == 0 || s.Failed.Attempted() > 0 || s.Failed.Stack != "" {
		return s.Failed
	}
	c := baselineFor(s.Searcher, s.Failed.Workload)
	c.Schedule, c.Companions, c.Reads = "", nil, s.Failed.Config.Reads
	sum, err := s.Run(ctx, c)
	if err != nil || !sum.HasNewFailure() || sum.Kind != s.Failed.Kind {
		return s.Failed
	}
	sum.Warnings = append(sum.Warnings, s.Failed.Warnings...) // they may name a mistake in the client
	return sum
}

// runOpening performs the run of Opening, and reports whether the search ends with it.
func (s *search) runOpening(ctx context.Context) (ends bool, err error) {
	if s.Opening == "" {
		return false, nil
	}
	c := s.ConfigFor(s.Workloads()[0], s.Seed).WithSchedule(s.Opening)
	if c.Out != "" {
		c.Out += "-opening"
	}
	var addErr error
	err = s.Runner().Each(ctx, slices.Values([]runs.Config{c}), func(_ int, sum *runs.Summary) bool {
		s.compareWithBase(ctx, sum)
		ends = s.UntilFail && sum.HasNewFailure()
		s.planned++
		addErr = s.add(ctx, sum)
		return true
	})
	if ends {
		s.planned = s.verdicts.Count()
	}
	return ends, cmp.Or(err, addErr)
}

// runBaseline performs the runs of Baseline, and reports whether one has a new failure or a client
// that does not work. In a run with faults, such a failure would be attributed to whichever fault was
// active at the time.
func (s *search) runBaseline(ctx context.Context) (failed bool, err error) {
	if s.Baseline == 0 || s.Nemesis == NoFaults || s.Schedule != "" {
		return false, nil
	}
	var configs []runs.Config
	for _, workload := range s.Workloads() {
		c := baselineFor(s.Searcher, workload)
		if s.hooks.isDone(c) {
			continue
		}
		configs = append(configs, c)
	}
	var addErr error
	err = s.Runner().Each(ctx, slices.Values(configs), func(_ int, sum *runs.Summary) bool {
		if slices.Contains(s.Optional, sum.Workload) && isUnimplemented(sum) {
			s.omitWorkload(sum)
			return true
		}
		s.compareWithBase(ctx, sum)
		failed = sum.HasNewFailure() || sum.Kind == known.KindInvalidSetup
		addErr = s.addBaseline(ctx, sum, failed)
		return addErr == nil && !failed
	})
	if failed {
		s.planned = s.verdicts.Count()
		s.Console.Line("the search ends, because a run without faults was not OK")
	}
	return failed, cmp.Or(err, addErr)
}

// isUnimplemented reports whether a run without faults suggests that the server lacks the calls of its workload.
func isUnimplemented(sum *runs.Summary) bool {
	return sum.Kind == known.KindInvalidSetup || (sum.Verdict != checker.OK && sum.Ops.Ok == 0 && sum.Stack == "")
}

// omitWorkload removes the workload of a run from the search, which leaves a gap.
func (s *search) omitWorkload(sum *runs.Summary) {
	s.Workload = strings.Join(xslices.Without(s.Workloads(), sum.Workload), ",")
	note := fmt.Sprintf("the workload %s was left out, because its calls fail without faults: %s",
		sum.Workload, phrase.Clip(sum.Reason(), headlineMax))
	s.addGaps(s.Unaccepted(runs.Gap{Name: runs.GapCalls, Reason: note})...)
}

// baselineFor returns a run of the first seed without faults that lasts at most Baseline. Its
// directory is kept only if the run is not OK.
func baselineFor(sr *Searcher, workload string) runs.Config {
	c := sr.ConfigFor(workload, sr.Seed)
	c.Nemesis = NoFaults
	c.Duration = min(c.Duration, sr.Baseline)
	c.FailedOnly = true
	if c.Out != "" {
		c.Out += "-no-faults"
	}
	return c
}

// addBaseline counts a run of the baseline if it has failed or has met an internal error. Other such
// runs are too short to mean anything, and leave no directory.
func (s *search) addBaseline(ctx context.Context, sum *runs.Summary, failed bool) error {
	if failed || sum.Kind == known.KindInternal || sum.Cause().Status == known.StatusOnBase {
		s.planned++
		return s.add(ctx, sum)
	}
	return discardDir(sum)
}
