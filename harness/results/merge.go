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
	"ordeal/harness/known"
	"ordeal/harness/runs"
	"ordeal/harness/search"
	"ordeal/internal/xslices"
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
	// Results is the sum of the shards' results. Its findings are sorted, and the directories of their
	// examples are relative to the one that was loaded.
	search.Results
	// States describes the states in Tally, by name.
	States map[string]string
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
	latest := latestOf(shards)
	for _, s := range shards {
		if err := s.Compatible(shards[0]); err != nil {
			problems = append(problems, err)
		} else if twin := r.Shards[s.Index]; twin != nil {
			problems = append(problems,
				fmt.Errorf("%s and %s are both shard %d of %d", twin.Dir, s.Dir, s.Index, s.Count))
		} else if s.tookPartIn(latest) {
			// The shard may number that nightly run differently if it cannot see the other shards.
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
		} else if s.Status == Finished && s.Latest().Runs == 0 {
			s.Status = Empty
		}
	}

	for _, f := range r.Findings {
		f.History.SeenBefore = f.History.NightlyRun != r.Latest().Number
	}
	r.Findings = r.Findings.Grouped()
	return r, problems
}

// latestOf returns the latest nightly run of any shard, with a number above that of each shard that has missed it.
func latestOf(shards []*Shard) NightlyRun {
	latest := *slices.MaxFunc(shards, func(a, b *Shard) int {
		if a.Latest().differsFrom(*b.Latest()) {
			return a.Latest().Begun.Compare(b.Latest().Begun)
		}
		return a.Latest().Number - b.Latest().Number
	}).Latest()
	for _, s := range shards {
		if s.Latest().differsFrom(latest) {
			latest.Number = max(latest.Number, s.Latest().Number+1)
		}
	}
	return latest
}

// differsFrom reports whether the IDs of two nightly runs, or else their start times, show that they are not
// the same. Equal numbers show nothing, because shards in separate directories count by themselves.
func (n NightlyRun) differsFrom(other NightlyRun) bool {
	if n.ID != "" && other.ID != "" {
		return n.ID != other.ID
	}
	return n.Begun.Sub(other.Begun).Abs() > JoinWithin
}

// tookPartIn reports whether the shard's latest nightly run is one that another shard has recorded.
func (s *Shard) tookPartIn(n NightlyRun) bool {
	if n.ID != "" && s.Latest().ID != "" {
		return s.Latest().ID == n.ID
	}
	return s.Updated.After(n.Begun)
}

// add adds a shard, increasing its nightly run numbers by shift.
func (r *Report) add(s *Shard, shift int) {
	s = new(*s) // the caller's shard must not change
	r.Shards[s.Index] = s
	s.NightlyRuns = slices.Clone(s.NightlyRuns)
	r.Tally.Merge(s.Tally)
	r.Untested = cmp.Or(r.Untested, s.Untested)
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
		sum.Revision = cmp.Or(sum.Revision, n.Revision)
		sum.States = max(sum.States, n.States)
		sum.Elapsed = max(sum.Elapsed, n.Elapsed)
		if n.FirstFailure != 0 && (sum.FirstFailure == 0 || n.FirstFailure < sum.FirstFailure) {
			sum.FirstFailure = n.FirstFailure
		}
	}

	for _, own := range s.Findings {
		f := *own
		f.Example.Dir = path.Join(s.Dir, f.Example.Dir)
		f.History.NightlyRun += shift
		f.History.ByNightlyRun = map[int]int{}
		for number, n := range own.History.ByNightlyRun {
			f.History.ByNightlyRun[number+shift] = n
		}
		if sum, isFirst := r.Findings.Merge(f); !isFirst {
			mergeHistory(sum, f)
		}
	}
}

// mergeHistory adds the history of the same finding in another shard to f, and chooses the better
// example. The result is fixed only if both are.
func mergeHistory(f *search.Finding, other search.Finding) {
	f.History.ByNightlyRun = runs.AddCounts(f.History.ByNightlyRun, other.History.ByNightlyRun)
	// The origin and the example come from a shard in which the finding is still open, if any.
	if other.IsFixed() {
		return
	}
	f.History.Regressed = other.History.Regressed || (f.History.Regressed && !f.IsFixed())
	if f.IsFixed() || other.History.Found.Before(f.History.Found) {
		f.History.Found = other.History.Found
		f.History.NightlyRun = other.History.NightlyRun
		f.History.Revision = other.History.Revision
	}
	// Prefer a run whose replay diverged, and then the faster one.
	better := f.Example.Divergence == "" && (other.Example.Divergence != "" || other.Example.WallS < f.Example.WallS)
	if f.IsFixed() || better {
		f.Example = other.Example
		f.History.Fixed = ""
		f.History.Unsure = other.History.Unsure
	}
}

// Latest returns the latest nightly run.
func (r *Report) Latest() NightlyRun { return r.NightlyRuns[len(r.NightlyRuns)-1] }

// Elapsed returns the total duration of the nightly runs.
func (r *Report) Elapsed() time.Duration {
	return xslices.Sum(r.NightlyRuns, func(n NightlyRun) time.Duration { return n.Elapsed })
}

// Incomplete returns the shards that have not finished the latest nightly run.
func (r *Report) Incomplete() []*Shard {
	return slices.DeleteFunc(slices.Clone(r.Shards), func(s *Shard) bool { return s.Status == Finished })
}

// Found returns the verdict of the findings, or at best INCONCLUSIVE if the latest nightly run had no
// runs, or has a gap.
func (r *Report) Found() checker.Verdict {
	if r.Latest().Runs == 0 || r.Untested != "" {
		return checker.Worst(r.Findings.Verdict(), checker.INCONCLUSIVE)
	}
	return r.Findings.Verdict()
}

// Verdict is like Found, but at best INCONCLUSIVE unless all shards have finished.
func (r *Report) Verdict() checker.Verdict {
	if len(r.Incomplete()) > 0 {
		return checker.Worst(r.Found(), checker.INCONCLUSIVE)
	}
	return r.Found()
}

// SetReplayCommands sets the command of each example. replay returns the command that repeats the run
// in a directory.
func (r *Report) SetReplayCommands(replay func(dir string) string) {
	for _, f := range r.Findings {
		f.Example.Replay = replay(f.Example.Dir)
	}
}

// LastWithout returns the latest nightly run that had runs, and has preceded a finding. It returns nil if there is
// none.
func (r *Report) LastWithout(f *search.Finding) *NightlyRun {
	for _, n := range slices.Backward(r.NightlyRuns) {
		if n.Number < f.History.NightlyRun && n.Runs > 0 && f.History.ByNightlyRun[n.Number] == 0 {
			return &n
		}
	}
	return nil
}

// RunsOnLatest returns the number of runs that have tested the version of the latest nightly run.
func (r *Report) RunsOnLatest() int {
	same := xslices.Filter(r.NightlyRuns, func(n NightlyRun) bool { return n.Revision == r.Latest().Revision })
	return xslices.Sum(same, func(n NightlyRun) int { return n.Runs })
}

// Confidence states how rare a bug may be that the runs of RunsOnLatest have missed. It applies the rule of three:
// a bug that fails 3 in n runs survives n runs with a probability of 5%.
func (r *Report) Confidence() string {
	const expected = 3
	n := r.RunsOnLatest()
	if n <= 2*expected {
		return "So few runs can miss even a bug that fails most of them."
	}
	return fmt.Sprintf("They may have missed a bug that fails fewer than 1 in %d runs.", n/expected)
}

// JUnit returns the report as test cases: one for each shard, and one for each finding that is not
// fixed.
func (r *Report) JUnit() *search.JUnit {
	j := &search.JUnit{Name: "ordeal nightly"}
	for _, s := range r.Shards {
		name := fmt.Sprint("shard ", s.Index)
		if s.Status == Finished {
			j.Add("shards", name, s.Latest().Elapsed.Seconds(), checker.OK, "", "")
		} else {
			j.AddError("shards", name, s.Status)
		}
	}
	if r.Untested != "" {
		j.AddError("runs", known.KindGap, r.Untested)
	}
	j.AddFindings(r.Findings)
	return j
}
