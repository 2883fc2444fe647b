// Package nightlycli gives a nightly run its command line. It adds the flags of package nightly to a
// [cli.Command], and makes that command perform a shard or the merge instead of its search.
package nightlycli

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"path/filepath"
	"time"

	"ordeal/checker"
	"ordeal/harness/nightly"
	"ordeal/harness/runs"
	"ordeal/harness/search/cli"
)

// seedsPerDay is the distance between the default first seeds of two days. It keeps them below the limit of
// nightly.Command.Validate.
const seedsPerDay = 100_000_000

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
	c := &nightly.Command{Searcher: cmd.Searcher}
	defineFlags(cmd, c, time.Now())
	cmd.Unattended = true
	validate := cmd.Validate
	prepare := cmd.Prepare
	cmd.Job = func(ctx context.Context) (checker.Verdict, error) {
		verdict, err := c.Perform(ctx)
		return verdict, explainFullDisk(c.Root, err)
	}
	cmd.Validate = func() error {
		c.RequestedWorkloads, c.SeedGiven = c.Workload, cli.IsSet(cmd.FlagSet, "seed")
		if err := checkFlags(cmd.FlagSet, c); err != nil || validate == nil {
			return err
		}
		return validate()
	}
	cmd.Prepare = func(ctx context.Context) error {
		c.Root = c.Out
		if err := open(ctx, c, inner); err != nil {
			return explainFullDisk(c.Root, err)
		}
		return prepare(ctx)
	}
	return c.Release
}

// open opens the shard of a nightly run. For -merge, it returns the cli.Exit of the merged verdict, which
// ends the command before the system is prepared.
func open(ctx context.Context, c *nightly.Command, inner bool) error {
	if !searches(c) {
		return nil
	}
	if !c.Merges {
		return c.Open(ctx, inner)
	}
	verdict, err := c.Merge()
	return cmp.Or[error](err, cli.Exit(cli.ExitCode(verdict)))
}

// searches reports whether the command is a nightly run, and neither a replay nor a list of faults.
func searches(c *nightly.Command) bool { return c.ReplayPath == "" && c.Nemesis != cli.ListValue }

// checkFlags returns a usage error for a flag that has no effect, or that rules out a nightly run.
func checkFlags(fs *flag.FlagSet, c *nightly.Command) error {
	if !searches(c) {
		return cli.RejectFlags(fs, true, "to a replay or with -nemesis=list", "shard", "id", "merge")
	}
	return cmp.Or(
		c.Validate(),
		cli.RejectFlags(fs, c.Merges, "with -merge", cli.FlagsExcept(fs, "merge", "id", "out", "junit", "v")...),
		cli.RejectFlags(fs, true, "to a nightly run, which runs each seed once", "repeat"),
		cli.RejectFlags(fs, true, "to a nightly run, which remembers earlier failures by itself", "base"))
}

// defineFlags adds the flags of a nightly run, and changes the defaults of the common ones. The
// default seed of 1 March 2025 (UTC) is 2025030100000000, so that a series that starts on another
// day tests other seeds.
func defineFlags(cmd *cli.Command, c *nightly.Command, now time.Time) {
	fs := cmd.FlagSet
	fs.StringVar(&c.ShardText, "shard", nightly.AutoIndex, "run shard `i/n` of the seeds (i counts from 0); "+
		"auto asks Slurm, and auto/n also Kubernetes")
	fs.StringVar(&c.ID, "id", "", "unique `name` of this nightly run, such as its date and time: a shard "+
		"performs it only once, and -merge accepts no other")
	fs.BoolVar(&c.Merges, "merge", false,
		"merge the results of the shards under -out into one report, JUnit file and exit code, without running tests")

	cmd.Unlisted = append(cmd.Unlisted, "repeat", "base")
	cmd.ShortHelp = []string{
		"workload", "nemesis", "duration", "for", "known", "out", "junit", "nodes", "simulated", "shard", "merge",
	}

	year, month, day := now.UTC().Date()
	yyyymmdd := year*10_000 + int(month)*100 + day
	cmd.SetDefault("seed", uint64(yyyymmdd)*seedsPerDay)
	fs.Lookup("seed").Usage = "first `seed` of the first nightly run; the default is the date followed by eight zeros"
	cmd.SetDefault("seeds", cli.SeedsMax)
	fs.Lookup("seeds").Usage = "maximum `number` of seeds for each workload, in one shard and one nightly run"
	cmd.SetDefault("for", nightly.DefaultLength)
	cmd.SetDefault("workload", "all")
	cmd.SetDefault("out", filepath.Join(runs.DefaultOut, "nightly"))
	cmd.SetDefault("keep", 0)
	cmd.SetDefault("shrink", time.Duration(0))
	fs.Lookup("shrink").Usage = "maximum CPU `time` for shrinking one run of each new failure at once, or " +
		"elapsed time if it ran in real time; with 0, it is shrunk after all runs, when its regression case is created"
}

// explainFullDisk adds advice to an error that a full disk has caused, and returns any other unchanged.
func explainFullDisk(dir string, err error) error {
	if !runs.IsDiskFull(err) {
		return err
	}
	return fmt.Errorf("the disk of %s is full; free some space and repeat the command, which then resumes: %w",
		dir, err)
}
