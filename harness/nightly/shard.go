package nightly

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"time"

	"ordeal/checker"
	"ordeal/harness/results"
	"ordeal/harness/runs"
	"ordeal/harness/search"
)

// The state of a shard is saved after each
// run that is not OK, and otherwise every saveInterval. It never refers to a directory that has been
// removed, so a shard can be killed at any time: it then repeats only the runs since its last save.

const (
	// saveInterval is how often the state is saved; after a crash, later runs are repeated.
	saveInterval = 10 * time.Second
	// publishInterval is how often the page is refreshed, which reads the states of all shards.
	publishInterval = time.Minute
)

// shard is the state of a running shard.
type shard struct {
	*results.Shard
	// c holds the flags and performs the runs.
	c *Command
	// resumed is the nightly run's start time, shifted to exclude interruptions.
	resumed time.Time
	// saved is when the state was last written.
	saved time.Time
	// published is when the page was last written.
	published time.Time
	// wasFinished is set if an earlier process has finished the nightly run, whose times then remain.
	wasFinished bool
	// otherFailures is the state of noteFailures.
	otherFailures []string
}

// Perform performs the shard's runs until the nightly run is over or ctx ends. The verdict covers the
// open failures of this shard only; -merge gives that of all shards.
func (c *Command) Perform(ctx context.Context) (checker.Verdict, error) {
	s, err := c.load(time.Now())
	if err != nil {
		return "", err
	}
	if err := s.save(true /* publish */); err != nil {
		return "", err
	}
	if s.Latest().IDReused {
		return "", c.usedIDError() // the saved state keeps -merge from passing too
	}
	notes, err := s.search(ctx)

	// The state is saved even after an error, so that the shard can resume.
	if err != nil || ctx.Err() != nil {
		s.Status = results.Interrupted
	} else {
		err = s.finish(ctx)
	}
	saveErr := s.save(true /* publish */)
	if saveErr != nil || (err != nil && s.Latest().Runs == 0) {
		return "", cmp.Or(err, saveErr)
	}

	r, _ := results.Merge(s.Shard) // a single shard cannot conflict with another
	verdict := r.Found()
	if s.Status != results.Finished {
		verdict = checker.Worst(verdict, checker.INCONCLUSIVE)
	}
	if !c.JSON {
		note := fmt.Sprintf("%s; shard %d of %d: %s", describeNightlyRun(*s.Latest()), s.Index, s.Count, s.Status)
		if s.Status == results.Interrupted {
			note += "; the same command resumes it"
		}
		c.print(r, verdict, append(notes, note)...)
	}
	return verdict, err
}

// finish saves the status Finished, and then makes the missing cases, which may take long.
func (s *shard) finish(ctx context.Context) error {
	s.Status = results.Finished
	if err := s.save(false /* publish */); err != nil {
		return err
	}
	s.makeCases(ctx)
	return nil
}

// search continues the current nightly run. The limits of -seeds and -for include what the shard did
// before an interruption.
func (s *shard) search(ctx context.Context) (notes []string, err error) {
	if s.wasFinished {
		return nil, nil
	}
	s.verifyExamples(ctx)
	searcher := s.c.Searcher
	searcher.Seed = s.First
	searcher.Stride = uint64(s.Count)
	searcher.Out = s.path(results.RunsDir)
	searcher.For -= time.Since(s.resumed)
	if searcher.For <= 0 {
		return nil, nil
	}
	if searcher.Failed != nil {
		if err := s.adopt(searcher.Failed); err != nil {
			return nil, fmt.Errorf("keep the failed check: %w", err)
		}
	}
	return searcher.Search(ctx, &s.Results, search.Hooks{IsDone: s.isDone, Admit: s.admit, Record: s.record})
}

// adopt moves a run that has preceded the search into the shard, under a name that no later nightly run
// uses. A shard that resumes repeats the run, which may then replace no other failure, and no case.
func (s *shard) adopt(sum *runs.Summary) error {
	first := path.Join(results.RunsDir, fmt.Sprintf("%s-%d", filepath.Base(sum.RunDir), s.Latest().Number))
	name := first
	isTaken := func() bool {
		earlier, err := runs.ReadSummary(s.path(name))
		return err == nil && earlier.Cause().Name != sum.Cause().Name
	}
	for n := 2; isTaken(); n++ {
		name = fmt.Sprintf("%s-%d", first, n)
	}
	dir := s.path(name)
	if runs.Exists(filepath.Join(dir, runs.CaseFile)) {
		repetition := sum.RunDir
		sum.RunDir = dir
		return runs.RemoveRun(repetition)
	}
	if err := errors.Join(os.MkdirAll(filepath.Dir(dir), 0o755), runs.RemoveRun(dir)); err != nil {
		return err
	}
	return s.c.Runner().MoveRun(sum, dir)
}

// path returns the path of a file in the shard's directory.
func (s *shard) path(name string) string { return filepath.Join(s.c.Root, s.Dir, name) }

// save replaces the state file, and refreshes the page if that is due or requested. While any
// state is unusable, the page is left alone, so that it never shows a partial result as complete.
//
// The state file is replaced atomically, even if the machine loses power.
func (s *shard) save(publish bool) error {
	s.saved = time.Now()
	if !s.wasFinished {
		s.Updated = s.saved
		s.Latest().Elapsed = s.saved.Sub(s.resumed)
	}
	err := runs.ReplaceSyncedFile(s.path(results.StateFile), func(w io.Writer) error {
		return json.NewEncoder(w).Encode(s.Shard)
	})
	if err != nil {
		return err
	}

	if !publish && time.Since(s.published) < publishInterval {
		return nil
	}
	s.published = s.saved
	if p := s.c.page(); p.Nightly != nil && len(p.Problems) == 0 {
		return s.c.publish(p)
	}
	return s.c.invalidateJUnit()
}
