// Package results reads a directory of runs and nightly shards, merges the shards into one result,
// and renders the page that `ordeal nightly` writes and `ordeal serve` shows. It never modifies the
// directory.
package results

import (
	"cmp"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"ordeal/checker"
	"ordeal/harness/driver"
)

// shardDepthMax is the maximum nesting depth of a shard's directory. Downloaded artifacts and
// copies from other machines add one or two levels.
const shardDepthMax = 3

// Report is the merged result of the shards of a nightly run.
type Report struct {
	// Shards has an entry for each shard, by index. For a missing shard, only Index and Status may
	// be set.
	Shards []*Shard
	// Flags is the command line of the runs.
	Flags string
	// NightlyRuns lists the latest nightly runs, oldest first, with the runs of all shards.
	NightlyRuns []NightlyRun
	// Tally is the sum of the shards' tallies.
	Tally driver.Tally
	// States describes the states in Tally, by name.
	States map[string]string
	// Failures has each kind of failure once: new ones first, then known and fixed ones.
	Failures []*Failure
	// Others is the sum of Shard.Others.
	Others int
}

// FindShards returns the shards in a directory, and an error for each state that cannot be read. It
// searches subdirectories down to shardDepthMax, but not those of a shard.
func FindShards(fsys fs.FS) (shards []*Shard, problems []error) {
	_ = fs.WalkDir(fsys, ".", func(name string, e fs.DirEntry, err error) error {
		if err != nil || e.Type().IsRegular() {
			return nil // skip unreadable directories such as lost+found
		}
		_, statErr := fs.Stat(fsys, path.Join(name, StateFile))
		isShard := statErr == nil
		if isShard {
			if s, err := ReadShard(fsys, name); err != nil {
				problems = append(problems, err)
			} else {
				shards = append(shards, s)
			}
		}
		if e.IsDir() && (isShard || strings.Count(name, "/") >= shardDepthMax) {
			return fs.SkipDir
		}
		return nil
	})
	return shards, problems
}

// Merge combines shards. It skips, with an error for each, those that belong to a different series
// than the first and those with a duplicate index. The report is nil if there are no shards.
func Merge(shards ...*Shard) (r *Report, problems []error) {
	if len(shards) == 0 {
		return nil, nil
	}
	r = &Report{Shards: make([]*Shard, shards[0].Count), Flags: shards[0].Flags(), States: map[string]string{}}
	newest := slices.MaxFunc(shards, func(a, b *Shard) int { return a.Latest().Number - b.Latest().Number })
	latest := *newest.Latest()
	for _, s := range shards {
		if err := s.Compatible(shards[0]); err != nil {
			problems = append(problems, err)
		} else if twin := r.Shards[s.Index]; twin != nil {
			problems = append(problems,
				fmt.Errorf("%s and %s are both shard %d of %d", twin.Dir, s.Dir, s.Index, s.Count))
		} else if s.Updated.After(latest.Begun) {
			// The shard took part in the latest nightly run, but may number it differently if it
			// cannot see the other shards.
			r.add(s, latest.Number-s.Latest().Number)
		} else {
			r.add(s, 0)
		}
	}

	slices.SortFunc(r.NightlyRuns, func(a, b NightlyRun) int { return a.Number - b.Number })
	r.NightlyRuns = r.NightlyRuns[max(0, len(r.NightlyRuns)-NightlyRunsMax):]
	for i, s := range r.Shards {
		if s == nil {
			r.Shards[i] = &Shard{Index: i, Status: Missing}
		} else if s.Latest().Number < r.Latest().Number {
			s.Status = Missing
		}
	}

	order := []string{"new", "known", "fixed"}
	slices.SortStableFunc(r.Failures, func(a, b *Failure) int {
		return cmp.Or(
			slices.Index(order, r.Status(a))-slices.Index(order, r.Status(b)),
			checker.CompareWorst(a.Verdict, b.Verdict),
			b.Count-a.Count,
			cmp.Compare(a.Kind, b.Kind),
		)
	})
	return r, problems
}

// add adds a shard, increasing its nightly run numbers by shift.
func (r *Report) add(s *Shard, shift int) {
	s = new(*s) // the caller's shard must not change
	r.Shards[s.Index] = s
	r.Others += s.Others
	s.NightlyRuns = slices.Clone(s.NightlyRuns)
	r.Tally.Merge(s.Tally)
	maps.Copy(r.States, s.States)

	for j := range s.NightlyRuns {
		s.NightlyRuns[j].Number += shift
		n := s.NightlyRuns[j]
		i := slices.IndexFunc(r.NightlyRuns, func(o NightlyRun) bool { return o.Number == n.Number })
		if i < 0 {
			r.NightlyRuns = append(r.NightlyRuns, n)
			continue
		}
		// Shards run side by side, so their times do not add up. They save only their numbers of
		// states, of which the largest is a lower bound for the union.
		sum := &r.NightlyRuns[i]
		sum.Runs += n.Runs
		sum.States = max(sum.States, n.States)
		sum.Elapsed = max(sum.Elapsed, n.Elapsed)
		if n.FirstFailure != 0 && (sum.FirstFailure == 0 || n.FirstFailure < sum.FirstFailure) {
			sum.FirstFailure = n.FirstFailure
		}
	}

	for _, own := range s.Failures {
		f := *own
		f.ByNightlyRun = map[int]int{}
		f.NightlyRun += shift
		f.Run.Dir = path.Join(s.Dir, f.Run.Dir)
		for number, n := range own.ByNightlyRun {
			f.ByNightlyRun[number+shift] = n
		}
		if sum := Find(r.Failures, f.Verdict, f.Kind); sum != nil {
			sum.merge(f)
		} else {
			r.Failures = append(r.Failures, &f)
		}
	}
}

// Find returns the failure with the given verdict and kind, or nil.
func Find(all []*Failure, v checker.Verdict, kind string) *Failure {
	if i := slices.IndexFunc(all, func(f *Failure) bool { return f.Verdict == v && f.Kind == kind }); i >= 0 {
		return all[i]
	}
	return nil
}

// merge adds the same failure from another shard. The result is fixed only if both are.
func (f *Failure) merge(o Failure) {
	// The origin and the kept run come from a shard in which the failure is still open, if any.
	if o.Fixed == "" && (f.Fixed != "" || o.Found.Before(f.Found)) {
		f.Found = o.Found
		f.NightlyRun = o.NightlyRun
		f.Revision = o.Revision
	}
	// Prefer a run whose replay diverged, and then the faster one.
	betterRun := f.Run.Differs == "" && (o.Run.Differs != "" || o.Run.WallS < f.Run.WallS)
	if o.Fixed == "" && (f.Fixed != "" || betterRun) {
		f.Run = o.Run
		f.Fixed = ""
	}
	f.Count += o.Count
	for number, n := range o.ByNightlyRun {
		f.ByNightlyRun[number] += n
	}
}

// Latest returns the latest nightly run.
func (r *Report) Latest() NightlyRun { return r.NightlyRuns[len(r.NightlyRuns)-1] }

// Elapsed returns the total duration of the nightly runs.
func (r *Report) Elapsed() (d time.Duration) {
	for _, n := range r.NightlyRuns {
		d += n.Elapsed
	}
	return d
}

// Status returns "new" for a failure that first appeared in the latest nightly run, and otherwise
// "known" or "fixed".
func (r *Report) Status(f *Failure) string {
	if f.Fixed != "" {
		return "fixed"
	}
	if f.NightlyRun == r.Latest().Number {
		return "new"
	}
	return "known"
}

// Incomplete returns the shards that have not finished the latest nightly run.
func (r *Report) Incomplete() []*Shard {
	return slices.DeleteFunc(slices.Clone(r.Shards), func(s *Shard) bool { return s.Status == Finished })
}

// Found returns the worst verdict of the failures that are not fixed, or INCONCLUSIVE if the latest
// nightly run had no runs. A replay that diverged makes it at best UNKNOWN, and failures beyond the
// shards' limit of kinds make it FAIL.
func (r *Report) Found() checker.Verdict {
	if r.Others > 0 {
		return checker.FAIL
	}
	v := checker.OK
	if r.Latest().Runs == 0 {
		v = checker.INCONCLUSIVE
	}
	for _, f := range r.Failures {
		if f.Fixed == "" {
			v = checker.Worst(v, f.Verdict)
			if f.Run.Differs != "" {
				v = checker.Worst(v, checker.UNKNOWN)
			}
		}
	}
	return v
}

// Verdict is like Found, but at best INCONCLUSIVE unless all shards have finished.
func (r *Report) Verdict() checker.Verdict {
	if len(r.Incomplete()) > 0 {
		return checker.Worst(r.Found(), checker.INCONCLUSIVE)
	}
	return r.Found()
}

// JUnit returns the report as test cases: one for each shard, and one for each failure that is not
// fixed. replay returns the command that repeats a kept run.
func (r *Report) JUnit(replay func(dir string) string) *driver.JUnit {
	j := &driver.JUnit{Name: "ordeal nightly"}
	for _, s := range r.Shards {
		name := fmt.Sprint("shard ", s.Index)
		if s.Status == Finished {
			j.Add("shards", name, s.Latest().Elapsed.Seconds(), checker.OK, "", "")
		} else {
			j.AddError("shards", name, s.Status)
		}
	}
	for _, f := range r.Failures {
		if f.Fixed == "" {
			reason := fmt.Sprintf("%s, %d×: %s", r.Status(f), f.Count, f.Run.Reason)
			j.Add("failures", f.Kind, 0, f.Verdict, reason, replay(f.Run.Dir))
		}
	}
	return j
}
