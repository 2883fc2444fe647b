package nightly

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"math"
	"os"
	"path"
	"path/filepath"
	"slices"
	"time"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/harness/driver"
	"ordeal/harness/results"
)

// The state of a shard is saved after each run that is not OK, and otherwise every saveInterval. It
// never refers to a directory that has been removed, so a shard can be killed at any time: it then
// repeats only the runs since its last save.
//
// A failure is new in the nightly run that first finds it, and known afterward. It becomes fixed if
// its saved run passes with the current code (rerunKnownFailures), or if it has not occurred for
// long enough (countRun). If it occurs again, it is new again.

const (
	// saveInterval is how often the state is saved; after a crash, later runs are repeated.
	saveInterval = 10 * time.Second
	// publishInterval is how often the page is refreshed, which reads the states of all shards.
	publishInterval = time.Minute
	// resumeWithin is the age at which an unfinished nightly run is no longer resumed or joined.
	resumeWithin = 12 * time.Hour
	// kindsMax bounds the kinds of failure of a shard; further ones are only counted.
	kindsMax = 500
	// retriesMax bounds the number of known failures that are rerun when a nightly run starts.
	retriesMax = 50
	// fixedAfter is a factor: a failure counts as fixed after that many times the number of runs
	// that it took to find.
	fixedAfter = 3
	// gapMin is the lower bound of that number of runs, because a failure may be found early by
	// luck.
	gapMin = 30
)

// shard is the state of a running shard.
type shard struct {
	*results.Shard
	// c holds the flags and performs the runs.
	c *command
	// resumed is the nightly run's start time, shifted to exclude interruptions.
	resumed time.Time
	// saved is when the state was last written.
	saved time.Time
	// published is when the page was last written.
	published time.Time
}

// load reads or creates the shard's state, and decides which nightly run to run. It returns a usage
// error, and changes nothing, if its own state is unusable or any shard belongs to a series with
// other flags.
func (c *command) load(now time.Time) (*shard, error) {
	cfg := c.Config
	cfg.Seed = 0
	fresh := &results.Shard{
		Format:  results.Format,
		Program: c.Name,
		Config:  cfg,
		Count:   c.count,
		Index:   c.index,
		Base:    c.Seed,
		Dir:     c.name,
	}
	fresh.Tally.Merge(driver.Tally{}) // allocates the maps, which a valid state must have

	root := os.DirFS(c.root)
	state, err := results.ReadShard(root, c.name)
	if errors.Is(err, fs.ErrNotExist) {
		state = fresh
		err = nil
	} else if err == nil && state.Index != c.index {
		err = fmt.Errorf("%s holds the state of shard %d", c.name, state.Index)
	}

	// Check the other shards, and find the latest nightly run of any of them.
	all, damaged := results.FindShards(root)
	var latest results.NightlyRun
	for _, s := range all {
		err = cmp.Or(err, s.Compatible(fresh))
		if s.Latest().Number > latest.Number {
			latest = *s.Latest()
		}
		if s.Index == c.index && s.Dir != c.name {
			err = cmp.Or(err, fmt.Errorf("%s already holds shard %d", s.Dir, c.index))
		}
	}
	if err != nil {
		return nil, harness.Usagef("in %s: %v; nothing was changed; move it elsewhere, or choose another -out",
			c.root, err)
	}

	for _, err := range damaged { // errors in other shards must not stop this one
		c.Console.Line("ordeal: in %s: %v; %s and %s will not be updated until it is moved elsewhere",
			c.root, err, results.IndexFile, results.JUnitFile)
	}
	if driver.IsSet(c.FlagSet, "seed") && c.Seed != state.Base {
		c.Console.Line("-seed is ignored: this shard continues its existing sequence, which started at seed %d",
			state.Base)
	}

	s := &shard{Shard: state, c: c}
	// Join the nightly run that another shard has recently begun, or begin the next one. If neither
	// case applies, the shard resumes its own interrupted run.
	behind := len(s.NightlyRuns) == 0 || s.Latest().Number < latest.Number
	switch {
	case behind && now.Sub(latest.Begun) < resumeWithin:
		s.startNightlyRun(latest.Number, now)
	case behind || s.Status == results.Finished || now.Sub(s.Updated) >= resumeWithin:
		s.startNightlyRun(latest.Number+1, now)
	}
	s.States = c.States
	s.Status = results.Running
	s.resumed = now.Add(-s.Latest().Elapsed)
	return s, nil
}

// startNightlyRun appends a nightly run to the history, and drops the oldest one beyond
// results.NightlyRunsMax.
func (s *shard) startNightlyRun(number int, now time.Time) {
	kept := s.NightlyRuns[max(0, len(s.NightlyRuns)-results.NightlyRunsMax+1):]
	s.NightlyRuns = append(kept, results.NightlyRun{Number: number, Begun: now})
	s.Seen = map[string]bool{}
}

// run performs the shard's runs until the nightly run is over or ctx ends. The verdict covers the
// open failures of this shard only; -merge gives that of all shards.
func (c *command) run(ctx context.Context) (checker.Verdict, error) {
	s, err := c.load(time.Now())
	if err != nil {
		return "", err
	}
	if err := s.save(true /* publish */); err != nil {
		return "", err
	}
	if err := s.rerunKnownFailures(ctx); err != nil {
		return "", err
	}

	var saveErr error
	steering := c.NewSteering()
	pending := map[int]uint64{} // the number of each run in progress, by its position in configs
	err = c.Each(ctx, s.configs(pending, steering), func(i int, sum *harness.Summary) bool {
		number := pending[i]
		delete(pending, i)
		steering.Learn(sum)
		printErr := c.PrintRun(sum)
		addErr := s.add(ctx, number, sum)
		saveErr = cmp.Or(printErr, addErr)
		elapsed := time.Since(s.resumed).Round(time.Second)
		c.Console.Status(fmt.Sprintf("%s, %v of %v", describeNightlyRun(*s.Latest()), elapsed, c.For))
		return saveErr == nil && !(c.UntilFail && sum.Verdict == checker.FAIL)
	})
	c.Console.Done()

	// The state is saved even after an error, so that the shard can resume.
	s.Status = results.Finished
	if cmp.Or(err, saveErr, ctx.Err()) != nil {
		s.Status = results.Interrupted
	}
	finalErr := s.save(true /* publish */)
	if err := cmp.Or(err, saveErr, finalErr); err != nil {
		return "", err
	}

	r, _ := results.Merge(s.Shard) // a single shard cannot conflict with another
	verdict := r.Found()
	if s.Status != results.Finished {
		verdict = checker.Worst(verdict, checker.INCONCLUSIVE)
	}
	if !c.JSON {
		note := fmt.Sprintf("%s; shard %d of %d: %s", describeNightlyRun(*s.Latest()), s.Index, s.Count, s.Status)
		c.print(r, verdict, note)
	}
	return verdict, nil
}

// configs yields the unfinished runs until the nightly run is over, and records their numbers in
// pending.
//
// Each call of yield gets the next position, from 0, which is the key in pending. The limits of
// -runs, -seeds and -for include what the shard did before an interruption.
func (s *shard) configs(pending map[int]uint64, steering *driver.Steering) func(func(harness.Config) bool) {
	return func(yield func(harness.Config) bool) {
		left := cmp.Or(s.c.runs, math.MaxInt)
		if driver.IsSet(s.c.FlagSet, "seeds") {
			left = min(left, s.c.Seeds*len(s.c.Workloads()))
		}
		left -= s.Latest().Runs

		number := s.Next
		for i := 0; i < left && time.Since(s.resumed) < s.c.For; i++ {
			number = s.nextSelected(number, steering)
			pending[i] = number
			if !yield(s.config(number)) {
				return
			}
			number++
		}
	}
}

// nextSelected returns the first number from the given one whose run is to be performed.
func (s *shard) nextSelected(number uint64, steering *driver.Steering) uint64 {
	for ; ; number++ {
		if number < s.Next || slices.Contains(s.Ahead, number) {
			continue // the run had finished before an interruption
		}
		if steering.Selects(s.config(number)) {
			return number
		}
		s.markDone(number)
	}
}

// config returns the shard's run with the given number. Consecutive numbers cycle through the
// workloads, and each cycle uses the shard's next seed.
func (s *shard) config(number uint64) harness.Config {
	names := s.c.Workloads()
	round := number / uint64(len(names))
	// The remainder of a seed decides its shard, so shards with different first seeds do not
	// overlap.
	count := uint64(s.Count)
	first := s.Base + (count+uint64(s.Index)-s.Base%count)%count
	workload := names[number%uint64(len(names))]
	cfg := s.c.ConfigFor(workload, first+round*count)
	cfg.Out = s.path(path.Join(results.RunsDir, filepath.Base(cfg.Out)))
	cfg.FailedOnly = round >= uint64(s.c.Keep)
	return cfg
}

// path returns the path of a file in the shard's directory.
func (s *shard) path(name string) string { return filepath.Join(s.c.root, s.Dir, name) }

// add records a finished run, and saves the state when it is due. number identifies the run within
// the shard; see config. It also removes a directory that the run has made obsolete.
func (s *shard) add(ctx context.Context, number uint64, sum *harness.Summary) (err error) {
	obsolete := ""
	if sum.Verdict != checker.OK {
		obsolete = s.addFailure(ctx, sum)
	}
	s.countRun(number, sum)
	if sum.Verdict != checker.OK || time.Since(s.saved) >= saveInterval {
		err = s.save(false /* publish */)
	}
	if err == nil && obsolete != "" {
		// Remove the run only after the saved state no longer refers to it.
		return harness.RemoveRun(obsolete)
	}
	return err
}

// markDone records that a run has finished, or was passed over.
func (s *shard) markDone(number uint64) {
	// Runs finish out of order. Next advances only over an unbroken sequence of finished ones.
	s.Ahead = append(s.Ahead, number)
	slices.Sort(s.Ahead)
	for len(s.Ahead) > 0 && s.Ahead[0] == s.Next {
		s.Ahead = s.Ahead[1:]
		s.Next++
	}
}

// countRun marks a run as finished, and closes the failures that have not occurred for long enough.
func (s *shard) countRun(number uint64, sum *harness.Summary) {
	s.markDone(number)
	s.Tally.Add(sum)
	for state, times := range sum.Reached {
		if times > 0 {
			s.Seen[state] = true
		}
	}
	n := s.Latest()
	n.Runs++
	n.States = len(s.Seen)
	n.Revision = sum.Revision

	for _, f := range s.Failures {
		// A failure that this nightly run has confirmed stays open, however rare it is.
		if f.Fixed != "" || f.Confirmed >= n.Number {
			continue
		}
		if since := s.Tally.Count() - f.Last; since >= fixedAfter*f.Gap {
			f.Fixed = fmt.Sprintf("not seen in the last %d runs (it took %d runs to find)", since, f.Gap)
		}
	}
}

// addFailure counts a run that is not OK under its kind. It returns the directory of a run that is
// no longer needed, or "". That is either sum's own directory, or that of the kept run that sum
// replaces.
//
// It must be called before countRun counts the same run.
func (s *shard) addFailure(ctx context.Context, sum *harness.Summary) (obsolete string) {
	n := s.Latest()
	runs := s.Tally.Count() + 1
	n.FirstFailure = cmp.Or(n.FirstFailure, time.Since(s.resumed))
	f := results.Find(s.Failures, sum.Verdict, sum.Kind)
	if f == nil && len(s.Failures) >= kindsMax {
		s.Others++
		return sum.RunDir
	}
	if f == nil {
		// The bug may have been introduced today, so runs of earlier nightly runs do not count.
		f = &results.Failure{
			Verdict:      sum.Verdict,
			Kind:         sum.Kind,
			ByNightlyRun: map[int]int{},
			Last:         runs - 1 - n.Runs,
		}
		s.Failures = append(s.Failures, f)
	}

	isNew := f.Count == 0 || f.Fixed != ""
	// A run whose path was in a notification is not replaced by a faster one.
	// Neither is a run whose replay diverged, which is the evidence of another bug.
	replaceable := s.c.notify == "" && f.Run.Differs == ""
	obsolete = sum.RunDir
	if isNew || (replaceable && sum.WallS < f.Run.WallS) {
		obsolete = ""
		if f.Count > 0 {
			obsolete = s.path(f.Run.Dir)
		}
		f.Run = s.keepRun(ctx, sum)
	}

	if isNew {
		f.Found = time.Now()
		f.NightlyRun = n.Number
		f.Revision = sum.Revision
		f.Fixed = ""
	}
	f.Count++
	// Gap is the longest distance between two occurrences, in runs, which countRun uses to decide
	// when the failure is fixed.
	f.Gap = max(f.Gap, gapMin, runs-f.Last)
	f.Last = runs
	f.Confirmed = n.Number
	f.ByNightlyRun[n.Number]++
	maps.DeleteFunc(f.ByNightlyRun, func(number, _ int) bool { return number <= n.Number-results.NightlyRunsMax })
	return obsolete
}

// keepRun returns the description of a run whose directory is kept. It repeats a simulated run,
// because a different result indicates a bug in the simulation, and shrinks the run if -shrink is
// set.
func (s *shard) keepRun(ctx context.Context, sum *harness.Summary) results.KeptRun {
	k := results.KeptRun{
		Workload:   sum.Workload,
		Seed:       sum.Seed,
		WallS:      sum.WallS,
		Reason:     cmp.Or(sum.Headline, sum.Reason()),
		DetectedBy: sum.DetectedBy,
		Dir:        path.Join(results.RunsDir, filepath.Base(sum.RunDir)),
	}
	if err := s.c.CheckReplay(ctx, sum); err != nil {
		s.c.Console.Line("%v", err) // the search continues, and the shard still records the divergence
	}
	k.Differs = sum.Divergence
	s.c.ShrinkAndPrint(ctx, sum)
	return k
}

// rerunKnownFailures reruns the saved runs of known failures with the current code when a nightly
// run starts. A failure whose simulated run now passes is marked as fixed. At most retriesMax
// failures are rerun, and these runs do not count toward the tally.
func (s *shard) rerunKnownFailures(ctx context.Context) error {
	// A shard that resumes has rerun them already, and a pass in real time proves nothing.
	if s.Latest().Runs > 0 || s.c.Wall {
		return nil
	}
	var failures []*results.Failure
	var configs []harness.Config
	for _, f := range s.Failures {
		if f.Fixed != "" || len(failures) == retriesMax {
			continue
		}
		sum, err := harness.ReadSummary(s.path(f.Run.Dir))
		if err != nil {
			s.c.Console.Line("cannot rerun %s: %v", f.Kind, err)
			continue
		}
		sum.Config.System = s.c.System
		failures = append(failures, f)
		configs = append(configs, sum.Config)
	}
	return s.c.Each(ctx, slices.Values(configs), func(i int, sum *harness.Summary) bool {
		if sum.Verdict == checker.OK {
			failures[i].Fixed = "its saved run now passes"
		} else {
			failures[i].Confirmed = s.Latest().Number
		}
		return true
	})
}

// save replaces the state file, and refreshes the page if that is due or requested. The page is
// left alone while any state is unusable, so that it never shows a partial result as complete.
//
// The state file is replaced atomically.
func (s *shard) save(publish bool) error {
	s.saved = time.Now()
	s.Updated = s.saved
	s.Latest().Elapsed = s.saved.Sub(s.resumed)
	err := harness.ReplaceFile(s.path(results.StateFile), func(w io.Writer) error {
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
	return nil
}
