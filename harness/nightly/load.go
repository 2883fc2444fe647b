package nightly

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math"
	"os"
	"slices"
	"strings"
	"time"

	"ordeal/harness/results"
	"ordeal/harness/runs"
	"ordeal/harness/search"
)

const (
	// resumeWithin is the age at which an unfinished nightly run is no longer resumed.
	resumeWithin = 12 * time.Hour
	// restartWithin is the time after the end of a shard in which the same -id counts as a restart of
	// its task, and not as another night.
	restartWithin = time.Hour
)

// commandLine returns the value of results.Shard.Command. It names the workloads as the user has,
// because the meaning of "all" changes with the server, and with the result of its setup check.
func (c *Command) commandLine() string {
	config := c.Config
	config.Workload = c.RequestedWorkloads
	args := slices.DeleteFunc(config.Args(), func(arg string) bool {
		name, _, _ := strings.Cut(strings.TrimPrefix(arg, "-"), "=")
		return name == "seed" || name == "seeds" || slices.Contains(c.Measured, name)
	})
	return c.Name + " " + strings.Join(args, " ")
}

// newState returns the state of a shard that has not run yet.
func (c *Command) newState() *results.Shard {
	// The remainder of a seed decides its shard, so shards with different first seeds do not overlap.
	count := uint64(c.count)
	fresh := &results.Shard{
		Format:   results.Format,
		Command:  c.commandLine(),
		Schedule: c.Schedule,
		Count:    c.count,
		Index:    c.index,
		Base:     c.Seed,
		First:    c.Seed + (count+uint64(c.index)-c.Seed%count)%count,
		Dir:      c.name,
	}
	fresh.Tally.Merge(search.Tally{}) // allocates the maps, which a valid state must have
	return fresh
}

// load reads or creates the shard's state, and decides which nightly run to run. It returns a usage
// error, and changes nothing, if its own state is unusable or any shard belongs to a series with
// other flags.
func (c *Command) load(now time.Time) (*shard, error) {
	unusable := func(err error) error {
		return runs.Usagef("in %s: %v; no state was changed; move it elsewhere, or choose another -out", c.Root, err)
	}
	fresh := c.newState()
	root := os.DirFS(c.Root)
	state, err := results.ReadShard(root, c.name)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		state = fresh
	case err != nil:
		return nil, unusable(err)
	case state.Index != c.index:
		return nil, unusable(fmt.Errorf("%s holds the state of shard %d", c.name, state.Index))
	}

	// Check the other shards, and find the latest nightly run of any of them.
	all, damaged := results.FindShards(root)
	var latest results.NightlyRun
	for _, s := range all {
		if err := s.Compatible(fresh); err != nil {
			return nil, unusable(err)
		}
		if s.Index == c.index && s.Dir != c.name {
			return nil, unusable(fmt.Errorf("%s already holds shard %d", s.Dir, c.index))
		}
		if s.Latest().Number > latest.Number {
			latest = *s.Latest()
		}
	}

	if err := c.checkID(all, latest); err != nil {
		return nil, err
	}
	for _, err := range damaged { // errors in other shards must not stop this one
		c.Console.Line("ordeal: in %s: %v; %s will not be updated until it is moved elsewhere",
			c.Root, err, results.IndexFile)
	}
	if c.SeedGiven && c.Seed != state.Base {
		c.Console.Line("-seed is ignored: this shard continues its existing sequence, which started at seed %d",
			state.Base)
	}

	state.Command = fresh.Command // an earlier build may have spelled it differently
	s := &shard{Shard: state, c: c}
	s.chooseNightlyRun(latest, now)
	s.States = c.States
	s.resumed = now.Add(-s.Latest().Elapsed)
	return s, nil
}

// checkID returns a usage error if -id names a nightly run that another one has followed.
func (c *Command) checkID(all []*results.Shard, latest results.NightlyRun) error {
	isNamed := func(n results.NightlyRun) bool { return c.ID != "" && n.ID == c.ID }
	hasUsed := func(s *results.Shard) bool { return slices.ContainsFunc(s.NightlyRuns, isNamed) }
	if slices.ContainsFunc(all, hasUsed) && !isNamed(latest) {
		return c.usedIDError()
	}
	return nil
}

// usedIDError returns the usage error for an -id whose nightly run is over.
func (c *Command) usedIDError() error {
	return runs.Usagef("-id=%s names an earlier nightly run; choose a new ID, such as the date and time", c.ID)
}

// chooseNightlyRun resumes the shard's own nightly run, joins the latest one of any shard, or begins the next.
// Without -id, their ages decide.
func (s *shard) chooseNightlyRun(latest results.NightlyRun, now time.Time) {
	isBehind := len(s.NightlyRuns) == 0 || s.Latest().Number < latest.Number
	resumes := !isBehind && s.Status != results.Finished && now.Sub(s.Updated) < resumeWithin
	joins := isBehind && now.Sub(latest.Begun) < results.JoinWithin
	if id := s.c.ID; id != "" {
		resumes = len(s.NightlyRuns) > 0 && s.Latest().ID == id
		joins = isBehind && latest.ID == id
	}
	switch {
	case resumes && s.Status == results.Finished:
		s.c.Console.Line("this shard has already finished the nightly run with -id=%s", s.c.ID)
		s.wasFinished = true
		s.Latest().IDReused = now.Sub(s.Updated) > restartWithin
		return
	case resumes:
		s.c.Console.Line("resuming %s so far", describeNightlyRun(*s.Latest()))
	case joins:
		s.startNightlyRun(latest.Number, now)
		s.Latest().ID = latest.ID
	default:
		s.startNightlyRun(latest.Number+1, now)
		s.Latest().ID = s.c.ID
	}
	s.Status = results.Running
}

// startNightlyRun appends a nightly run to the history, and drops the oldest one beyond
// results.NightlyRunsMax. The new one begins after the highest seed that any workload has had,
// or continues with the seeds that an unfinished one has left.
func (s *shard) startNightlyRun(number int, now time.Time) {
	kept := s.NightlyRuns[max(0, len(s.NightlyRuns)-results.NightlyRunsMax+1):]
	s.NightlyRuns = append(kept, results.NightlyRun{Number: number, Begun: now})
	s.Seen = map[string]bool{}
	s.Preliminary = nil
	s.Gaps, s.Untested = nil, ""
	if len(s.Done) > 0 && s.Status != results.Finished {
		s.dropDoneSeeds()
		return
	}

	var passed uint64
	for _, done := range s.Done {
		passed = max(passed, done.End())
	}
	s.First += passed * uint64(s.Count)
	s.Done = map[string]results.SeedSet{}
}

// dropDoneSeeds advances First to the lowest seed that some workload still needs.
func (s *shard) dropDoneSeeds() {
	passed := uint64(math.MaxUint64)
	for _, workload := range slices.AppendSeq(s.c.Workloads(), maps.Keys(s.Done)) {
		passed = min(passed, s.Done[workload].Next)
	}
	s.First += passed * uint64(s.Count)
	for workload, done := range s.Done {
		s.Done[workload] = done.Shifted(passed)
	}
}
