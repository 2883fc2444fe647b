// Package nightly runs fresh seeds for hours, on one machine or on many, and keeps a few runs of
// each finding. A nightly run is an ordinary search, with sharded seeds and a saved state.
//
// Shard i of n takes every n-th seed and writes only to the directory shard-i under -out, where it
// holds a lock and saves its state. An interrupted shard resumes from that state. A finished one
// starts the next nightly run with the following seeds. Each shard also refreshes the page and
// the JUnit file of all visible shards, and -merge does so once at the end, with one exit code for
// all shards. Package results reads and merges the states.
//
// The shards have no coordinator, which would itself have to survive failures. A shard is alive
// while its process holds the lock, which unlike a heartbeat needs no timeout. If a volume does not
// share locks, running shards appear dead until they finish, but the final results are correct.
package nightly

import (
	"cmp"
	"context"
	"os"
	"path/filepath"
	"time"

	"ordeal/checker"
	"ordeal/harness/runs"
	"ordeal/harness/search/cli"
)

const (
	// defaultLength is the default of -for.
	defaultLength = 8 * time.Hour
	// firstSeedMax keeps all seeds of a series below 2^53, beyond which JavaScript rounds the numbers in JSON.
	firstSeedMax = 9_000_000_000_000_000
	// seedsPerDay is the distance between the default first seeds of two days. It keeps them below firstSeedMax.
	seedsPerDay = 100_000_000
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
func Main(cmd *cli.Command, args []string, inner bool) int {
	release := Configure(cmd, inner)
	defer release()
	return cmd.Main(args)
}

// Configure makes the searcher perform a nightly run instead of its search. The caller must call release
// once the searcher has finished. inner must be set if the searcher's Prepare started this process. The
// lock then stays with the outer process.
func Configure(cmd *cli.Command, inner bool) (release func()) {
	c := &command{Command: cmd, release: func() {}}
	c.defineFlags(time.Now())
	cmd.Unattended = true
	validate := cmd.Validate
	prepare := cmd.Prepare
	cmd.Job = func(ctx context.Context) (checker.Verdict, error) {
		verdict, err := c.run(ctx)
		return verdict, c.explainFullDisk(err)
	}
	cmd.Validate = func() error {
		c.requestedWorkloads = c.Workload
		if err := c.checkFlags(); err != nil || validate == nil {
			return err
		}
		return validate()
	}
	cmd.Prepare = func(ctx context.Context) error {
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
		return runs.Usagef("-for=%v -out=%s: a nightly run requires a positive duration and a directory",
			c.For, c.Out)
	}
	if c.Seed > firstSeedMax {
		return runs.Usagef("-seed=%d: want at most %d, because readers of JSON round larger numbers",
			c.Seed, uint64(firstSeedMax))
	}
	if !c.merge {
		var err error
		if c.index, c.count, err = parseShard(c.shardText, os.Getenv); err != nil {
			return runs.Usagef("-shard=%s: %w", c.shardText, err)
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
	c.SetDefault("out", filepath.Join(runs.DefaultOut, "nightly"))
	c.SetDefault("keep", 0)
	c.SetDefault("shrink", time.Duration(0))
	fs.Lookup("shrink").Usage = "maximum CPU `time` for shrinking one run of each new failure at once, or " +
		"elapsed time if it ran in real time; with 0, it is shrunk after all runs, when its regression case is created"
}
