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

const (
	// saveInterval is how often the state is saved; after a crash, later runs are repeated.
	// publishInterval is how often the page is refreshed, which reads the states of all shards.
	saveInterval, publishInterval = 10 * time.Second, time.Minute
	// resumeWithin is the age at which an unfinished nightly run is no longer resumed or joined.
	resumeWithin = 12 * time.Hour
	// kindsMax bounds the kinds of failure of a shard; further ones are only counted.
	kindsMax = 500
	// retriesMax bounds the number of known failures that are rerun when a nightly run starts.
	retriesMax = 50
	// A failure counts as fixed after fixedAfter times the number of runs that it took to find.
	// That number is at least gapMin, because a failure may be found early by luck.
	fixedAfter, gapMin = 3, 30
)

// shard is the state of a running shard.
type shard struct {
	*results.Shard
	c *command
	// resumed is the nightly run's start time, shifted to exclude interruptions.
	resumed time.Time
	// saved and published are the times of the latest writes.
	saved, published time.Time
}

// load reads or creates the shard's state, and decides which nightly run to run.
func (c *command) load(now time.Time) (*shard, error) {
	cfg, root := c.Config, os.DirFS(c.root)
	cfg.Seed = 0
	fresh := &results.Shard{Format: results.Format, Program: c.Name, Config: cfg, Count: c.count, Index: c.index, Base: c.Seed, Dir: c.name}
	fresh.Tally.Merge(driver.Tally{})
	state, err := results.ReadShard(root, c.name)
	if errors.Is(err, fs.ErrNotExist) {
		state, err = fresh, nil
	} else if err == nil && state.Index != c.index {
		err = fmt.Errorf("%s holds the state of shard %d", c.name, state.Index)
	}
	all, damaged := results.FindShards(root)
	var latest results.NightlyRun
	for _, s := range all {
		if err = cmp.Or(err, s.Compatible(fresh)); s.Latest().Number > latest.Number {
			latest = *s.Latest()
		}
		if s.Index == c.index && s.Dir != c.name {
			err = cmp.Or(err, fmt.Errorf("%s already holds shard %d", s.Dir, c.index))
		}
	}
	if err != nil {
		return nil, harness.Usagef("in %s: %v; nothing was changed; move it elsewhere, or choose another -out", c.root, err)
	}
	for _, err := range damaged { // errors in other shards must not stop this one
		c.Console.Line("ordeal: in %s: %v; %s and %s will not be updated until it is moved elsewhere", c.root, err, results.IndexFile, results.JUnitFile)
	}
	if driver.IsSet(c.FlagSet, "seed") && c.Seed != state.Base {
		c.Console.Line("-seed is ignored: this shard continues its existing sequence, which started at seed %d", state.Base)
	}
	s := &shard{Shard: state, c: c}
	switch behind := len(s.NightlyRuns) == 0 || s.Latest().Number < latest.Number; {
	case behind && now.Sub(latest.Begun) < resumeWithin:
		s.startNightlyRun(latest.Number, now)
	case behind || s.Status == results.Finished || now.Sub(s.Updated) >= resumeWithin:
		s.startNightlyRun(latest.Number+1, now)
	}
	s.States, s.Status, s.resumed = c.States, results.Running, now.Add(-s.Latest().Elapsed)
	return s, nil
}

func (s *shard) startNightlyRun(number int, now time.Time) {
	s.NightlyRuns = append(s.NightlyRuns[max(0, len(s.NightlyRuns)-results.NightlyRunsMax+1):], results.NightlyRun{Number: number, Begun: now})
	s.Seen = map[string]bool{}
}

// run performs the shard's runs until the nightly run is over or ctx ends.
func (c *command) run(ctx context.Context) (checker.Verdict, error) {
	s, err := c.load(time.Now())
	if err != nil {
		return "", err
	}
	if err := s.save(true); err != nil {
		return "", err
	}
	if err := s.rerunKnownFailures(ctx); err != nil {
		return "", err
	}
	var saveErr error
	pending := map[int]uint64{} // the number of each run in progress, by its position in configs
	err = c.Each(ctx, s.configs(pending), func(i int, sum *harness.Summary) bool {
		number := pending[i]
		delete(pending, i)
		saveErr = cmp.Or(c.PrintRun(sum), s.add(ctx, number, sum))
		c.Console.Status(fmt.Sprintf("%s, %v of %v", describeNightlyRun(*s.Latest()), time.Since(s.resumed).Round(time.Second), c.For))
		return saveErr == nil && !(c.UntilFail && sum.Verdict == checker.FAIL)
	})
	c.Console.Done()
	if s.Status = results.Finished; cmp.Or(err, saveErr, ctx.Err()) != nil {
		s.Status = results.Interrupted
	}
	if err := cmp.Or(err, saveErr, s.save(true)); err != nil {
		return "", err
	}
	r, _ := results.Merge(s.Shard)
	verdict := r.Found()
	if s.Status != results.Finished {
		verdict = checker.Worst(verdict, checker.INCONCLUSIVE)
	}
	if !c.JSON {
		c.print(r, verdict, fmt.Sprintf("%s; shard %d of %d: %s", describeNightlyRun(*s.Latest()), s.Index, s.Count, s.Status))
	}
	return verdict, nil
}

// configs yields the unfinished runs until the nightly run is over, and records their numbers in
// pending.
func (s *shard) configs(pending map[int]uint64) func(func(harness.Config) bool) {
	return func(yield func(harness.Config) bool) {
		left := cmp.Or(s.c.runs, 1<<62)
		if driver.IsSet(s.c.FlagSet, "seeds") {
			left = min(left, s.c.Seeds*len(s.c.Workloads()))
		}
		left -= s.Latest().Runs
		for i, number := 0, s.Next; i < left && time.Since(s.resumed) < s.c.For; i, number = i+1, number+1 {
			for number < s.Next || slices.Contains(s.Ahead, number) {
				number++
			}
			if pending[i] = number; !yield(s.config(number)) {
				return
			}
		}
	}
}

// config returns the shard's run with the given number.
func (s *shard) config(number uint64) harness.Config {
	names := s.c.Workloads()
	round := number / uint64(len(names))
	// The remainder of a seed decides its shard, so shards with different first seeds do not
	// overlap.
	count := uint64(s.Count)
	first := s.Base + (count+uint64(s.Index)-s.Base%count)%count
	cfg := s.c.ConfigFor(names[number%uint64(len(names))], first+round*count)
	cfg.Out, cfg.FailedOnly = s.path(path.Join(results.RunsDir, filepath.Base(cfg.Out))), round >= uint64(s.c.Keep)
	return cfg
}

// path returns the path of a file in the shard's directory.
func (s *shard) path(name string) string { return filepath.Join(s.c.root, s.Dir, name) }

// add records a finished run, and saves the state when it is due.
func (s *shard) add(ctx context.Context, number uint64, sum *harness.Summary) (err error) {
	obsolete := ""
	if sum.Verdict != checker.OK {
		obsolete = s.addFailure(ctx, sum)
	}
	s.countRun(number, sum)
	if sum.Verdict != checker.OK || time.Since(s.saved) >= saveInterval {
		err = s.save(false)
	}
	if err == nil && obsolete != "" {
		// Remove the run only after the saved state no longer refers to it.
		return harness.RemoveRun(obsolete)
	}
	return err
}

// countRun marks a run as finished, and closes the failures that have not occurred for long enough.
func (s *shard) countRun(number uint64, sum *harness.Summary) {
	s.Ahead = append(s.Ahead, number)
	for slices.Sort(s.Ahead); len(s.Ahead) > 0 && s.Ahead[0] == s.Next; s.Next++ {
		s.Ahead = s.Ahead[1:]
	}
	s.Tally.Add(sum)
	for state, times := range sum.Reached {
		if times > 0 {
			s.Seen[state] = true
		}
	}
	n := s.Latest()
	n.Runs, n.States, n.Revision = n.Runs+1, len(s.Seen), sum.Revision
	for _, f := range s.Failures {
		if since := s.Tally.Count() - f.Last; f.Fixed == "" && f.Confirmed < n.Number && since >= fixedAfter*f.Gap {
			f.Fixed = fmt.Sprintf("not seen in the last %d runs (it took %d runs to find)", since, f.Gap)
		}
	}
}

// addFailure counts a run that is not OK under its kind. It returns the directory of a run that is
// no longer needed, or "".
func (s *shard) addFailure(ctx context.Context, sum *harness.Summary) (obsolete string) {
	n, runs := s.Latest(), s.Tally.Count()+1
	n.FirstFailure = cmp.Or(n.FirstFailure, time.Since(s.resumed))
	f := results.Find(s.Failures, sum.Verdict, sum.Kind)
	if f == nil && len(s.Failures) >= kindsMax {
		s.Others++
		return sum.RunDir
	} else if f == nil {
		// The bug may have been introduced today, so runs of earlier nightly runs do not count.
		f = &results.Failure{Verdict: sum.Verdict, Kind: sum.Kind, ByNightlyRun: map[int]int{}, Last: runs - 1 - n.Runs}
		s.Failures = append(s.Failures, f)
	}
	isNew := f.Count == 0 || f.Fixed != ""
	// A run whose path was in a notification is not replaced by a faster one.
	if obsolete = sum.RunDir; isNew || s.c.notify == "" && f.Run.Differs == "" && sum.WallS < f.Run.WallS {
		if obsolete = ""; f.Count > 0 {
			obsolete = s.path(f.Run.Dir)
		}
		f.Run = s.keepRun(ctx, sum)
	}
	if isNew {
		f.Found, f.NightlyRun, f.Revision, f.Fixed = time.Now(), n.Number, sum.Revision, ""
	}
	f.Count, f.Gap, f.Last = f.Count+1, max(f.Gap, gapMin, runs-f.Last), runs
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
		Workload: sum.Workload, Seed: sum.Seed, WallS: sum.WallS, Reason: cmp.Or(sum.Headline, sum.Reason()),
		DetectedBy: sum.DetectedBy, Dir: path.Join(results.RunsDir, filepath.Base(sum.RunDir)),
	}
	if err := s.c.CheckReplay(ctx, sum); err != nil {
		s.c.Console.Line("%v", err) // the search continues, and the shard still records the divergence
	}
	k.Differs = sum.Divergence
	s.c.ShrinkAndPrint(ctx, sum)
	return k
}

// rerunKnownFailures reruns the saved runs of known failures with the current code when a nightly run starts. A
// failure whose simulated run now passes is marked as fixed.
func (s *shard) rerunKnownFailures(ctx context.Context) error {
	var failures []*results.Failure
	var configs []harness.Config
	for _, f := range s.Failures {
		if f.Fixed != "" || len(failures) == retriesMax || s.Latest().Runs > 0 || s.c.Wall {
			continue
		}
		sum, err := harness.ReadSummary(s.path(f.Run.Dir))
		if err != nil {
			s.c.Console.Line("cannot rerun %s: %v", f.Kind, err)
			continue
		}
		sum.Config.System = s.c.System
		failures, configs = append(failures, f), append(configs, sum.Config)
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

// save replaces the state file, and refreshes the page if that is due or requested.
func (s *shard) save(publish bool) error {
	s.saved = time.Now()
	s.Updated, s.Latest().Elapsed = s.saved, s.saved.Sub(s.resumed)
	err := harness.ReplaceFile(s.path(results.StateFile), func(w io.Writer) error { return json.NewEncoder(w).Encode(s.Shard) })
	if err != nil || !publish && time.Since(s.published) < publishInterval {
		return err
	}
	s.published = s.saved
	if p := s.c.page(); p.Nightly != nil && len(p.Problems) == 0 {
		return s.c.publish(p)
	}
	return nil
}
