// Package nightly runs fresh seeds for hours, on one machine or on many, and keeps the fastest run
// of each finding. A nightly run is an ordinary search, with sharded seeds and a saved state.
//
// Shard i of n takes every n-th seed and writes only to the directory shard-i under -out, where it
// holds a lock and saves its state. An interrupted shard resumes from that state. A finished one
// starts the next nightly run with the following seeds. Each shard also refreshes the page and
// the JUnit file of all visible shards, and -merge does so once at the end, with one exit code for
// all shards. Package results reads and merges the states.
package nightly

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/gofrs/flock"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/harness/results"
	"ordeal/harness/search/cli"
	"ordeal/nemesis"
)

const (
	// defaultLength is the default of -for.
	defaultLength = 8 * time.Hour
	// firstSeedMax keeps all seeds of a series below 2^53, beyond which JavaScript rounds the numbers in JSON.
	firstSeedMax = 9_000_000_000_000_000
	// seedsPerDay is the distance between the default first seeds of two days. It keeps them below firstSeedMax.
	seedsPerDay = 100_000_000
	// staleAfter is the age at which -merge treats a shard's results as stale. It is well below a day
	// less defaultLength, which is their age at the beginning of the next night.
	staleAfter = 12 * time.Hour
	// lockTimeout bounds the attempts to take a shard's lock, which readers hold briefly.
	lockTimeout = time.Second
	// takeoverTimeout replaces lockTimeout with -id. A scheduler may restart a task while an earlier
	// copy is still ending, or while a file server keeps the lock of an unresponsive node.
	takeoverTimeout = 15 * time.Minute
	// lockRetryInterval is the pause between those attempts.
	lockRetryInterval = 50 * time.Millisecond
)

// command holds the state of one invocation.
type command struct {
	*cli.Command
	// shardText is the value of -shard.
	shardText string
	// id is results.NightlyRun.ID.
	id string
	// index is the i of -shard=i/n.
	index int
	// count is the n of -shard=i/n.
	count int
	// requestedWorkloads is the value of -workload before the preparation of the system has expanded "all".
	requestedWorkloads string
	// merge is set by -merge.
	merge bool
	// root is the parent directory of the shards.
	root string
	// name is this shard's directory within root.
	name string
	// release releases the lock.
	release func()
}

// Main performs a nightly run with the searcher of any system and returns the exit code. See Configure
// for inner.
func Main(d *cli.Command, args []string, inner bool) int {
	release := Configure(d, inner)
	defer release()
	return d.Main(args)
}

// Configure makes the searcher perform a nightly run instead of its search. The caller must call release
// once the searcher has finished. inner must be set if the searcher's Prepare started this process. The
// lock then stays with the outer process.
func Configure(d *cli.Command, inner bool) (release func()) {
	c := &command{Command: d, release: func() {}}
	c.defineFlags(time.Now())
	d.Unattended = true
	validate := d.Validate
	prepare := d.Prepare
	d.Job = func(ctx context.Context) (checker.Verdict, error) {
		verdict, err := c.run(ctx)
		return verdict, c.explainFullDisk(err)
	}
	d.Validate = func() error {
		c.requestedWorkloads = c.Workload
		if err := c.checkFlags(); err != nil || validate == nil {
			return err
		}
		return validate()
	}
	d.Prepare = func(ctx context.Context) error {
		if c.searches() {
			if err := c.open(ctx, inner); err != nil {
				return c.explainFullDisk(err)
			}
		}
		return prepare(ctx)
	}
	return func() { c.release() } // open replaces the function
}

// searches reports whether the command is a nightly run, and neither a replay nor a list of faults.
func (c *command) searches() bool { return c.ReplayPath == "" && c.Nemesis != cli.ListValue }

// checkFlags returns a usage error for a flag that has no effect, or that rules out a nightly run.
func (c *command) checkFlags() error {
	fs := c.FlagSet
	if !c.searches() {
		return cli.RejectFlags(fs, true, "to a replay or with -nemesis=list", "shard", "id", "merge")
	}
	if c.Out == "" || c.For == 0 {
		return harness.Usagef("-for=%v -out=%s: a nightly run requires a positive duration and a directory",
			c.For, c.Out)
	}
	if c.Seed > firstSeedMax {
		return harness.Usagef("-seed=%d: want at most %d, because readers of JSON round larger numbers",
			c.Seed, uint64(firstSeedMax))
	}
	if !c.merge {
		var err error
		if c.index, c.count, err = parseShard(c.shardText, os.Getenv); err != nil {
			return harness.Usagef("-shard=%s: %w", c.shardText, err)
		}
	}
	return cmp.Or(
		cli.RejectFlags(fs, c.merge, "with -merge", cli.FlagsExcept(fs, "merge", "id", "out", "junit", "v")...),
		cli.RejectFlags(fs, true, "to a nightly run, which runs each seed once", "repeat"),
		cli.RejectFlags(fs, true, "to a nightly run, which remembers earlier failures by itself", "base"))
}

// defineFlags adds the flags of a nightly run, and changes the defaults of the common ones. The
// default seed of 1 March 2025 (UTC) is 2025030100000000, so that a series that starts on another
// day tests other seeds.
func (c *command) defineFlags(now time.Time) {
	fs := c.FlagSet
	fs.StringVar(&c.shardText, "shard", autoIndex, "run shard `i/n` of the seeds (i counts from 0); "+
		"auto asks Slurm, and auto/n also Kubernetes")
	fs.StringVar(&c.id, "id", "", "unique `name` of this nightly run, such as its date and time: a shard "+
		"performs it only once, and -merge accepts no other")
	fs.BoolVar(&c.merge, "merge", false,
		"merge the results of the shards under -out into one report, JUnit file and exit code, without running tests")

	c.Unlisted = append(c.Unlisted, "repeat", "base")
	c.ShortHelp = []string{
		"workload", "nemesis", "duration", "for", "known", "out", "junit", "nodes", "simulated", "shard", "merge",
	}

	year, month, day := now.UTC().Date()
	yyyymmdd := year*10_000 + int(month)*100 + day
	c.SetDefault("seed", uint64(yyyymmdd)*seedsPerDay)
	fs.Lookup("seed").Usage = "first `seed` of the first nightly run; the default is the date followed by eight zeros"
	c.SetDefault("seeds", cli.SeedsMax)
	fs.Lookup("seeds").Usage = "maximum `number` of seeds for each workload, in one shard and one nightly run"
	c.SetDefault("for", defaultLength)
	c.SetDefault("workload", "all")
	c.SetDefault("out", filepath.Join(harness.DefaultOut, "nightly"))
	c.SetDefault("keep", 0)
	c.SetDefault("shrink", time.Duration(0))
}

// open merges the shards or takes the shard's lock. The lock comes before the
// searcher's own Prepare, so that a second process for the same shard fails before it builds
// anything.
//
// For -merge, the error is the cli.Exit of mergeShards, which ends the command before the system
// is prepared.
func (c *command) open(ctx context.Context, inner bool) error {
	c.root = c.Out
	c.name = fmt.Sprint("shard-", c.index)
	if c.merge {
		return c.mergeShards()
	}
	c.Out = filepath.Join(c.root, c.name) // a server's data and the check of its setup also go there
	if inner {
		return nil
	}

	if err := c.checkRoot(); err != nil {
		return err
	}
	lock, err := c.lock(ctx)
	if err != nil {
		return err
	}
	c.release = func() {
		dir := filepath.Dir(lock.Path())
		if entries, _ := os.ReadDir(dir); len(entries) == 1 { // the shard never started
			_ = os.RemoveAll(dir)
		}
		lock.Close()
	}
	return checkSpace(c.Out)
}

// checkRoot returns an error if -out holds something other than a nightly run. An empty or missing
// directory is fine. This keeps a mistyped -out from scattering shards over a directory of the
// user's.
func (c *command) checkRoot() error {
	entries, err := os.ReadDir(c.root)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return harness.Usagef("%v; choose another -out", err)
	}
	shards, problems := results.FindShards(os.DirFS(c.root))
	for _, e := range entries {
		if e.Name() == results.StateFile {
			return harness.Usagef("%s is the directory of one shard: choose its parent as -out", c.root)
		}
		// A shard that is just starting has a directory but no state, and a new volume has
		// lost+found.
		foreign := !strings.HasPrefix(e.Name(), "shard-") && e.Name() != "lost+found"
		if foreign && len(shards)+len(problems) == 0 {
			return harness.Usagef("refusing to use directory %s, which contains no %s: move it or choose another -out",
				c.root, results.StateFile)
		}
	}
	return nil
}

// lock takes the lock of the shard. The kernel releases it when the process ends.
// Closing the result also releases it. If another process still holds the lock after
// lockTimeout or takeoverTimeout, lock returns a usage error.
func (c *command) lock(ctx context.Context) (*flock.Flock, error) {
	dir := filepath.Join(c.root, c.name)
	mkdirErr := os.MkdirAll(dir, 0o755) // explains a failure to open the file best
	lock := flock.New(filepath.Join(dir, results.LockFile),
		flock.SetFlag(os.O_CREATE|os.O_RDWR), flock.SetPermissions(0o644))
	try := func(timeout time.Duration) error {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		_, err := lock.TryLockContext(ctx, lockRetryInterval)
		return err
	}
	err := try(lockTimeout)
	if errors.Is(err, context.DeadlineExceeded) && c.id != "" {
		c.Console.Line("waiting up to %v for an earlier process of shard %d to end", takeoverTimeout, c.index)
		err = try(takeoverTimeout)
	}
	switch {
	case errors.Is(err, context.Canceled):
		return nil, err
	case errors.Is(err, context.DeadlineExceeded):
		return nil, harness.Usagef("shard %d is already running in %s: end that process and repeat this "+
			"command, or give each process its own -shard", c.index, dir)
	case err != nil:
		return nil, harness.Usagef("%w; choose another -out", cmp.Or(mkdirErr, err))
	}
	return lock, nil
}

// replayCommand returns the command that repeats a run whose directory is relative to the root.
func (c *command) replayCommand(dir string) string {
	return c.ReplayCommand(filepath.Join(c.root, dir))
}

// page reads the saved states of all shards below the root. Unusable states are listed in the
// page's Problems, and its Nightly may be nil.
func (c *command) page() *results.Page {
	return results.NewPage(os.DirFS(c.root), c.root, c.replayCommand)
}

// publish writes the page and the JUnit files. Each file is replaced atomically, so several shards
// may do this at the same time.
//
// p.Nightly must not be nil. A file that cannot be written does not prevent the others.
func (c *command) publish(p *results.Page) error {
	p.Nightly.SetReplayCommands(c.replayCommand)
	junit := p.Nightly.JUnit()
	pageErr := harness.ReplaceFile(filepath.Join(c.root, results.IndexFile), p.Write)
	junitErr := junit.Write(filepath.Join(c.root, results.JUnitFile))
	coverageErr := p.Nightly.Tally.Coverage.Write(c.root)
	var copyErr error
	if c.JUnit != "" {
		copyErr = junit.Write(c.JUnit)
	}
	return errors.Join(pageErr, junitErr, coverageErr, copyErr)
}

// mergeShards publishes and prints the result of all shards. It writes nothing if a state is
// unusable. On success it returns a cli.Exit with the code of the merged verdict.
func (c *command) mergeShards() error {
	p := c.page()
	if len(p.Problems) > 0 {
		return harness.Usagef("cannot merge the shards in %s: %v; move that shard's directory elsewhere to "+
			"merge the others", c.root, p.Problems[0])
	}
	if p.Nightly == nil {
		return harness.Usagef("no %s found under %s: -out must be the directory that holds the shards",
			results.StateFile, c.root)
	}

	r := p.Nightly
	c.markOutdated(r.Shards)
	if err := c.publish(p); err != nil {
		return err
	}

	note := fmt.Sprintf("%s; %d of %d shards finished", describeNightlyRun(r.Latest()),
		len(r.Shards)-len(r.Incomplete()), len(r.Shards))
	for _, s := range r.Incomplete() {
		note += fmt.Sprintf("; shard %d: %s", s.Index, s.Status)
	}
	c.print(r, r.Verdict(), note)
	return cli.Exit(cli.ExitCode(r.Verdict()))
}

// markOutdated changes the status of the shards whose results belong to an earlier nightly run than the one
// that is being merged. A scheduler may start the shards of one nightly run many hours apart, so their age makes
// them stale only if all are old.
func (c *command) markOutdated(shards []*results.Shard) {
	anyRecent := false
	for _, s := range shards {
		if c.id != "" && s.Status != results.Missing && s.Latest().ID != c.id {
			s.Status = results.Missing
		}
		if s.Status != results.Missing && time.Since(s.Updated) <= staleAfter {
			anyRecent = true
		}
	}
	for _, s := range shards {
		if s.Status == results.Finished && (!anyRecent || s.Latest().IDReused) {
			s.Status = results.Stale
		}
	}
}

// describeNightlyRun returns a line such as "nightly run 3: 500 runs".
func describeNightlyRun(n results.NightlyRun) string {
	return fmt.Sprintf("nightly run %d: %s", n.Number, nemesis.Plural(uint64(n.Runs), "run"))
}

// print prints a report in the form of any other search. It changes the directories of the examples.
func (c *command) print(r *results.Report, verdict checker.Verdict, notes ...string) {
	r.SetReplayCommands(c.replayCommand)
	for _, f := range r.Findings {
		f.Example.Dir = filepath.Join(c.root, f.Example.Dir)
	}
	c.States = r.States
	if len(r.NightlyRuns) > 1 {
		notes = append([]string{"totals include earlier nightly runs"}, notes...)
	}
	c.PrintResults(&r.Results, r.Elapsed(), verdict, filepath.Join(c.root, results.IndexFile), notes...)
}
