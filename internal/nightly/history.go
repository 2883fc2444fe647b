package nightly

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/harness/driver"
	"ordeal/internal/results"
)

// A finding is new in the nightly run in which it first occurs, and seen before in later ones. It
// becomes fixed if its example passes with the current code (rerunExamples), or if it has not occurred
// for long enough (expireFindings). If it occurs again, it is new again.

const (
	// rerunsMax bounds the number of examples that are rerun when a nightly run starts.
	rerunsMax = 50
	// fixedAfter is a factor: a finding counts as fixed after that many times the number of runs
	// that it took to find.
	fixedAfter = 3
	// gapMin is the lower bound of that number of runs, because a failure may be found early by
	// luck.
	gapMin = 30
)

// addOccurrence adds a run to the history of its finding. The tally must already include the run, and
// the current nightly run must not.
func (s *shard) addOccurrence(sum *harness.Summary, f *driver.Finding) {
	n := s.Latest()
	runs := s.Tally.Count()
	if f.Status == harness.StatusNew {
		n.FirstFailure = cmp.Or(n.FirstFailure, time.Since(s.resumed))
	}
	h := &f.History
	if f.Runs == 1 {
		h.ByNightlyRun = map[int]int{}
		// The bug may have been introduced today, so runs of earlier nightly runs do not count.
		h.Last = runs - 1 - n.Runs
	}
	if f.Runs == 1 || f.IsFixed() {
		h.Found = time.Now()
		h.NightlyRun = n.Number
		h.Revision = sum.Revision
		h.Fixed = ""
	}
	h.Gap = max(h.Gap, gapMin, runs-h.Last)
	h.Last = runs
	h.Confirmed = n.Number
	h.ByNightlyRun[n.Number]++
	maps.DeleteFunc(h.ByNightlyRun, func(number, _ int) bool { return number <= n.Number-results.NightlyRunsMax })
}

// expireFindings marks the findings that have not occurred for long enough as fixed.
func (s *shard) expireFindings() {
	for _, f := range s.Findings {
		h := &f.History
		// A finding that this nightly run has confirmed stays open, however rare it is.
		if f.IsFixed() || h.Confirmed >= s.Latest().Number {
			continue
		}
		if since := s.Tally.Count() - h.Last; since >= fixedAfter*h.Gap {
			h.Fixed = fmt.Sprintf("not seen in the last %d runs (it took %d runs to find)", since, h.Gap)
		}
	}
}

// rerunExamples reruns the examples of the open findings with the current code and the current known
// failures when a nightly run starts. A finding whose simulated run now passes, or is no longer new,
// is marked as fixed. At most rerunsMax examples are rerun, and they do not count toward the tally.
func (s *shard) rerunExamples(ctx context.Context) error {
	// A shard that resumes has rerun them already, and a pass in real time proves nothing.
	if s.Latest().Runs > 0 || s.c.Wall {
		return nil
	}
	var findings driver.Findings
	var configs []harness.Config
	for _, f := range s.Findings.Sorted() {
		if f.IsFixed() || len(findings) == rerunsMax {
			continue
		}
		sum, err := harness.ReadSummary(s.path(f.Example.Dir))
		if err != nil {
			s.c.Console.Line("cannot rerun %s: %v", f.Name, err)
			continue
		}
		c := sum.Config
		c.System = s.c.System
		c.Subject = s.c.Subject
		c.Known = s.c.Known
		findings = append(findings, f)
		configs = append(configs, c)
	}
	return s.c.Each(ctx, slices.Values(configs), func(i int, sum *harness.Summary) bool {
		f := findings[i]
		switch status := sum.Signature().Status; {
		case sum.Verdict == checker.OK:
			f.History.Fixed = "its saved run now passes"
		case f.Status == harness.StatusNew && status != harness.StatusNew:
			f.History.Fixed = fmt.Sprintf("the failure of its saved run is now %s", status)
		default:
			f.History.Confirmed = s.Latest().Number
		}
		return true
	})
}
