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
	"strings"
	"time"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/harness/known"
	"ordeal/harness/results"
	"ordeal/harness/search"
	"ordeal/harness/search/cli"
)

// The state of a shard is saved after each
// run that is not OK, and otherwise every saveInterval. It never refers to a directory that has been
// removed, so a shard can be killed at any time: it then repeats only the runs since its last save.

const (
	// saveInterval is how often the state is saved; after a crash, later runs are repeated.
	saveInterval = 10 * time.Second
	// publishInterval is how often the page is refreshed, which reads the states of all shards.
	publishInterval = time.Minute
	// resumeWithin is the age at which an unfinished nightly run is no longer resumed.
	resumeWithin = 12 * time.Hour
	// restartWithin is the time after the end of a shard in which the same -id counts as a restart of
	// its task, and not as another night.
	restartWithin = time.Hour
	// internalRunsKept is the number of runs with an internal error that keep their directories, per
	// nightly run. They share one finding, but may have different causes.
	internalRunsKept = 20
	// signalDelayMax is the time that a scheduler may take to signal all processes of a job.
	signalDelayMax = 50 * time.Millisecond
)

// shard is the state of a running shard. It implements search.Series.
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
	// wasFinished is set if an earlier process has finished the nightly run, whose times then remain.
	wasFinished bool
}

// commandLine returns the value of results.Shard.Command. It names the workloads as the user has,
// because the meaning of "all" changes with the server, and with the result of its setup check.
func (c *command) commandLine() string {
	config := c.Config
	config.Workload = c.requestedWorkloads
	args := slices.DeleteFunc(config.Args(), func(arg string) bool {
		name, _, _ := strings.Cut(strings.TrimPrefix(arg, "-"), "=")
		return name == "seed" || name == "seeds" || slices.Contains(c.Measured, name)
	})
	return c.Name + " " + strings.Join(args, " ")
}

// newState returns the state of a shard that has not run yet.
func (c *command) newState() *results.Shard {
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
func (c *command) load(now time.Time) (*shard, error) {
	unusable := func(err error) error {
		return harness.Usagef("in %s: %v; nothing was changed; move it elsewhere, or choose another -out", c.root, err)
	}
	fresh := c.newState()
	root := os.DirFS(c.root)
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
		c.Console.Line("ordeal: in %s: %v; %s and %s will not be updated until it is moved elsewhere",
			c.root, err, results.IndexFile, results.JUnitFile)
	}
	if cli.IsSet(c.FlagSet, "seed") && c.Seed != state.Base {
		c.Console.Line("-seed is ignored: this shard continues its existing sequence, which started at seed %d",
			state.Base)
	}

	s := &shard{Shard: state, c: c}
	s.chooseNightlyRun(latest, now)
	s.States = c.States
	s.resumed = now.Add(-s.Latest().Elapsed)
	return s, nil
}

// checkID returns a usage error if -id names a nightly run that another one has followed.
func (c *command) checkID(all []*results.Shard, latest results.NightlyRun) error {
	isNamed := func(n results.NightlyRun) bool { return c.id != "" && n.ID == c.id }
	for _, s := range all {
		if slices.ContainsFunc(s.NightlyRuns, isNamed) && !isNamed(latest) {
			return c.usedIDError()
		}
	}
	return nil
}

// usedIDError returns the usage error for an -id whose nightly run is over.
func (c *command) usedIDError() error {
	return harness.Usagef("-id=%s names an earlier nightly run; choose a new ID, such as the date and time", c.id)
}

// chooseNightlyRun resumes the shard's own nightly run, joins the latest one of any shard, or begins the next.
// Without -id, their ages decide.
func (s *shard) chooseNightlyRun(latest results.NightlyRun, now time.Time) {
	isBehind := len(s.NightlyRuns) == 0 || s.Latest().Number < latest.Number
	resumes := !isBehind && s.Status != results.Finished && now.Sub(s.Updated) < resumeWithin
	joins := isBehind && now.Sub(latest.Begun) < results.JoinWithin
	if id := s.c.id; id != "" {
		resumes = len(s.NightlyRuns) > 0 && s.Latest().ID == id
		joins = isBehind && latest.ID == id
	}
	switch {
	case resumes && s.Status == results.Finished:
		s.c.Console.Line("this shard has already finished the nightly run with -id=%s", s.c.id)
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
		s.Latest().ID = s.c.id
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
	d := s.c.Searcher
	d.Seed = s.First
	d.Stride = uint64(s.Count)
	d.Out = s.path(results.RunsDir)
	d.For -= time.Since(s.resumed)
	if d.For <= 0 {
		return nil, nil
	}
	if d.Failed != nil {
		if err := s.adopt(d.Failed); err != nil {
			return nil, fmt.Errorf("keep the failed check: %w", err)
		}
	}
	return d.Search(ctx, &s.Results, s)
}

// adopt moves a run that has preceded the search into the shard, under a name that no later nightly run
// uses. A shard that resumes repeats the run, which may then replace the example of no other finding.
func (s *shard) adopt(sum *harness.Summary) error {
	first := path.Join(results.RunsDir, fmt.Sprintf("%s-%d", filepath.Base(sum.RunDir), s.Latest().Number))
	name := first
	isTaken := func(f *search.Finding) bool { return f.Example.Dir == name && f.Name != sum.Cause().Name }
	for n := 2; slices.ContainsFunc(s.Findings, isTaken); n++ {
		name = fmt.Sprintf("%s-%d", first, n)
	}
	dir := s.path(name)
	if err := errors.Join(os.MkdirAll(filepath.Dir(dir), 0o755), harness.RemoveRun(dir)); err != nil {
		return err
	}
	return search.MoveRun(sum, dir)
}

// isFromCase reports whether a run is an attempt of one of the cases that precede the search.
func isFromCase(sum *harness.Summary) bool {
	return strings.HasPrefix(filepath.Base(sum.RunDir), search.CaseRunPrefix)
}

// path returns the path of a file in the shard's directory.
func (s *shard) path(name string) string { return filepath.Join(s.c.root, s.Dir, name) }

// position returns the position of a run's seed among the shard's seeds of the current nightly run.
func (s *shard) position(c harness.Config) uint64 { return (c.Seed - s.First) / uint64(s.Count) }

// IsDone implements search.Series.
func (s *shard) IsDone(c harness.Config) bool {
	// Each nightly run begins without faults, even if it has taken over the seeds of an unfinished one.
	isFirstBaseline := s.isBaseline(c) && s.Latest().Runs == 0
	return !isFirstBaseline && s.Done[c.Workload].Contains(s.position(c))
}

// isBaseline reports whether a run is one of those without faults that precede the runs with faults.
func (s *shard) isBaseline(c harness.Config) bool {
	return c.Nemesis == search.NoFaults && s.c.Nemesis != search.NoFaults
}

// markDone records that a run has finished.
func (s *shard) markDone(c harness.Config) {
	s.Done[c.Workload] = s.Done[c.Workload].With(s.position(c))
}

// Admit implements search.Series. It refuses a run whose end may be due to a full disk or to the scheduler, which
// also signals the servers. The shard repeats such a run when it resumes.
func (s *shard) Admit(ctx context.Context, sum *harness.Summary) (bool, error) {
	if sum.HasNewFailure() || sum.Verdict == checker.INCONCLUSIVE {
		select {
		case <-ctx.Done():
		case <-time.After(signalDelayMax):
		}
	}
	if err := checkSpace(s.path("")); err != nil || ctx.Err() != nil {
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
func (s *shard) isPreliminary(sum *harness.Summary) bool {
	return isFromCase(sum) || sum.Config.Schedule != s.Schedule
}

// Record implements search.Series. It saves the state when that is due, and then removes the directory
// that the run has made obsolete, if any.
func (s *shard) Record(ctx context.Context, sum *harness.Summary, f *search.Finding) error {
	obsolete := ""
	if isFromCase(sum) { // the next nightly run reuses the case's directory
		if err := s.adopt(sum); err != nil {
			return err
		}
	}
	if f != nil {
		obsolete = s.chooseExample(ctx, sum, f)
		s.addOccurrence(sum, f)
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
	return harness.RemoveRun(obsolete)
}

// countRun adds a finished run to the current nightly run.
func (s *shard) countRun(sum *harness.Summary) {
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
	n.Revision = sum.Revision
}

// chooseExample makes a run the example of its finding if it is the first since a fix, or the fastest.
// It shrinks a new example if -shrink is set. It returns the directory that is no longer needed, or "".
// That is either the run's own directory, or that of the example that the run replaces.
func (s *shard) chooseExample(ctx context.Context, sum *harness.Summary, f *search.Finding) (obsolete string) {
	// A faster run does not replace one whose replay has diverged, which is the evidence of another
	// bug, nor one with a case, which has taken longer to make than the run.
	_, caseErr := os.Stat(s.path(path.Join(f.Example.Dir, harness.CaseFile)))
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
		obsolete = s.path(f.Example.Dir)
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

// save replaces the state file, and refreshes the page if that is due or requested. The page is
// left alone while any state is unusable, so that it never shows a partial result as complete.
//
// The state file is replaced atomically, even if the machine loses power.
func (s *shard) save(publish bool) error {
	s.saved = time.Now()
	if !s.wasFinished {
		s.Updated = s.saved
		s.Latest().Elapsed = s.saved.Sub(s.resumed)
	}
	err := harness.ReplaceSyncedFile(s.path(results.StateFile), func(w io.Writer) error {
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
