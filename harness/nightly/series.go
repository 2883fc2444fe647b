package nightly

import (
	"context"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"ordeal/checker"
	"ordeal/harness/known"
	"ordeal/harness/results"
	"ordeal/harness/runs"
	"ordeal/harness/search"
)

const (
	// internalRunsKept is the number of runs with an internal error that keep their directories, per
	// nightly run. They share one finding, but may have different causes.
	internalRunsKept = 20
	// failedRunsKept is the number of a failure's runs that keep their directories: the first ones ever,
	// and the first ones of a nightly run in which it returns. One symptom may have several causes.
	failedRunsKept = 10
	// signalDelayMax is the time that a scheduler may take to signal all processes of a job.
	signalDelayMax = 50 * time.Millisecond
)

// isFromCase reports whether a run is an attempt of one of the cases that precede the search.
func isFromCase(sum *runs.Summary) bool {
	return strings.HasPrefix(filepath.Base(sum.RunDir), search.CaseRunPrefix)
}

// position returns the position of a run's seed among the shard's seeds of the current nightly run.
func (s *shard) position(c runs.Config) uint64 { return (c.Seed - s.First) / uint64(s.Count) }

// isDone implements search.Hooks.IsDone.
func (s *shard) isDone(c runs.Config) bool {
	// Each nightly run begins without faults, even if it has taken over the seeds of an unfinished one.
	isFirstBaseline := s.isBaseline(c) && s.Latest().Runs == 0
	return !isFirstBaseline && s.Done[c.Workload].Contains(s.position(c))
}

// isBaseline reports whether a run is one of those without faults that precede the runs with faults.
func (s *shard) isBaseline(c runs.Config) bool {
	return c.Nemesis == search.NoFaults && s.c.Nemesis != search.NoFaults
}

// markDone records that a run has finished.
func (s *shard) markDone(c runs.Config) {
	s.Done[c.Workload] = s.Done[c.Workload].With(s.position(c))
}

// admit implements search.Hooks.Admit. It refuses a run whose end may be due to a full disk or to the scheduler,
// which also signals the servers. The shard repeats such a run when it resumes.
func (s *shard) admit(ctx context.Context, sum *runs.Summary) (bool, error) {
	if sum.HasNewFailure() || sum.Verdict == checker.INCONCLUSIVE {
		select {
		case <-ctx.Done():
		case <-time.After(signalDelayMax):
		}
	}
	if err := runs.CheckSpace(s.path(""), reserve); err != nil || ctx.Err() != nil {
		return false, err
	}
	if !s.isPreliminary(sum) && !s.isBaseline(sum.Config) {
		return true, nil
	}
	name := filepath.Base(sum.RunDir) + ": " + sum.Cause().Name
	if slices.Contains(s.Preliminary, name) {
		return false, nil
	}
	s.Preliminary = append(s.Preliminary, name)
	return true, nil
}

// isPreliminary reports whether a run precedes the search, and has none of the shard's seeds. The check of the
// setup has a plan of its own.
func (s *shard) isPreliminary(sum *runs.Summary) bool {
	return isFromCase(sum) || sum.Config.Schedule != s.Schedule
}

// record implements search.Hooks.Record. It saves the state when that is due, and then removes the directory
// that the run has made obsolete, if any.
func (s *shard) record(ctx context.Context, sum *runs.Summary, f *search.Finding) error {
	obsolete := ""
	if isFromCase(sum) { // the next nightly run reuses the case's directory
		if err := s.adopt(sum); err != nil {
			return err
		}
	}
	if f != nil {
		obsolete = s.chooseExample(ctx, sum, f)
		s.addOccurrence(sum, f)
		h, night := f.History, s.Latest().Number
		isAmongFirst := f.Runs <= failedRunsKept || (h.NightlyRun == night && h.ByNightlyRun[night] <= failedRunsKept)
		hasOther := s.noteFailures(sum, f)
		if sum.HasNewFailure() && (isAmongFirst || hasOther) {
			obsolete = ""
		}
	}
	s.countRun(sum)
	s.expireFindings()
	if f == nil && time.Since(s.saved) < saveInterval {
		return nil
	}
	if err := s.save(false /* publish */); err != nil || obsolete == "" {
		return err
	}
	if obsolete == sum.RunDir {
		sum.RunDir = ""
	}
	return runs.RemoveRun(obsolete)
}

// noteFailures reports whether a run of the finding f is the first of this process with another new failure.
// The finding would not show that one.
func (s *shard) noteFailures(sum *runs.Summary, f *search.Finding) (hasOther bool) {
	for _, other := range sum.Failures {
		if other.Status == known.StatusNew && other.Name != f.Name && !slices.Contains(s.otherFailures, other.Name) {
			s.otherFailures = append(s.otherFailures, other.Name)
			hasOther = true
		}
	}
	return hasOther
}

// countRun adds a finished run to the current nightly run.
func (s *shard) countRun(sum *runs.Summary) {
	if !s.isPreliminary(sum) {
		s.markDone(sum.Config)
	}
	for state, times := range sum.Reached {
		if times > 0 {
			s.Seen[state] = true
		}
	}
	n := s.Latest()
	n.Runs++
	n.States = len(s.Seen)
	n.Revision = sum.TestedVersion()
}

// chooseExample makes a run the example of its finding if it is the first since a fix, or the fastest.
// It shrinks a new example if -shrink is set. It returns the directory that is no longer needed, or "".
// That is either the run's own directory, or that of the replaced example unless it is a bug or has a case.
func (s *shard) chooseExample(ctx context.Context, sum *runs.Summary, f *search.Finding) (obsolete string) {
	// A faster run does not replace one whose replay has diverged, which is the evidence of another
	// bug, nor one with a case, which has taken longer to make than the run.
	_, caseErr := os.Stat(s.path(path.Join(f.Example.Dir, runs.CaseFile)))
	replaceable := f.Example.Divergence == "" && caseErr != nil
	dir := path.Join(results.RunsDir, filepath.Base(sum.RunDir))
	occurrences := f.History.ByNightlyRun[s.Latest().Number]
	switch {
	case f.Runs == 1: // the search has made the run the example
	case f.Example.Dir == dir: // a resumed search has repeated its check
		s.c.SetExample(ctx, f, sum)
	case sum.Kind == known.KindInternal && !f.IsFixed() && occurrences < internalRunsKept:
		return ""
	case f.IsFixed() || (replaceable && sum.WallS < f.Example.WallS):
		if !isBug(f) && caseErr != nil {
			obsolete = s.path(f.Example.Dir)
		}
		s.c.SetExample(ctx, f, sum)
	default:
		return sum.RunDir
	}
	f.Example.Dir = dir
	if f.Status == known.StatusNew {
		s.c.ShrinkAndPrint(ctx, sum)
	}
	return obsolete
}
