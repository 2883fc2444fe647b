package main

import (
	"context"
	"flag"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"ordeal/cluster/simtest"
	"ordeal/cluster/simtest/runner"
	"ordeal/harness"
)

const (
	defaultNight = 8 * time.Hour
	shardsMax    = 10_000
	// seedsADay is the distance between the first seeds of two days: no night has so many runs.
	seedsADay = 1_000_000_000
)

func nightlyCommand() command {
	return command{
		name: "nightly",
		short: "Run fresh seeds on all cores until the time is up; keep the fastest run of each kind of failure, and " +
			"a page of the night",
		examples: `  ordeal nightly -for=8h
  ordeal nightly -for=8h -shard=3/10           the fourth of ten machines, each with its own seeds
  ordeal nightly -for=30m -runs=1000 -nemesis=partition,kill
  ordeal nightly -system=etcd@v3.5.4           a real system in simulated time, as ordeal test -simulated tries it

After an interrupt the same command resumes the night. Once its time is up, it begins the next night, with the seeds
that follow.`,
		flags: func(fs *flag.FlagSet) func(context.Context, []string) error {
			flags := simtest.RegisterFlags(fs)
			fs.Lookup("seed").Usage = "the first `seed` of the first night in a folder, a whole number; if not " +
				"given, the date followed by nine zeros"
			fs.Lookup("seed").DefValue = ""
			flags.Out, flags.Workload = filepath.Join(harness.DefaultOut, "nightly"), "all"
			fs.Lookup("out").DefValue, fs.Lookup("workload").DefValue = flags.Out, flags.Workload
			fs.Lookup("out").Usage = "`folder` of the night"
			limit := fs.Duration("for", defaultNight, "`time` that the night takes")
			maxRuns := fs.Uint64("runs", 0, "`how many` runs at most, 0 for as many as there is time for")
			shard := fs.String("shard", "0/1", "`i/n`: this is shard i of n, from 0 on; no two of them share a seed")
			notify := fs.String("notify", "", "`command` for the shell, called with each new kind of failure: JSON on its input, "+
				"and ORDEAL_KIND and ORDEAL_REPLAY")
			system := fs.String("system", "", "`system` to try in the place of our own store, as ordeal test takes it; of the flags "+
				"for runs only -workload, -nemesis, -duration and -clients are for it")
			return func(ctx context.Context, args []string) error {
				asked := flags.Workload
				if *system != "" {
					flags.Workload = "all" // a system may have workloads that our store lacks
				}
				n, err := nightOf(fs, flags, *shard, time.Now())
				if err != nil {
					return err
				}
				if *limit <= 0 {
					return simtest.Usagef("-for=%v: want more than 0, such as %v", *limit, defaultNight)
				}
				n.For, n.Runs, n.Notify, n.System = *limit, *maxRuns, *notify, *system
				if *system != "" {
					if err := forSystems(fs, asked, &n); err != nil {
						return err
					}
				}
				return nightly(ctx, n)
			}
		},
	}
}

// forSystems selects the workloads of a real system, and finds flags that only runs of our own store have.
func forSystems(fs *flag.FlagSet, workload string, n *runner.Night) (err error) {
	if n.Workloads, err = simtest.SystemWorkloads(workload); err != nil {
		return err
	}
	return harness.RejectFlags(fs, true, "with -system", harness.FlagsExcept(fs,
		"workload", "system", "nemesis", "duration", "clients", "seed", "out", "for", "runs", "shard", "notify")...)
}

// nightOf checks the command line.
func nightOf(fs *flag.FlagSet, flags *simtest.FlagSet, shard string, now time.Time) (n runner.Night, err error) {
	opts, err := flags.Options()
	if err != nil {
		return n, err
	}
	n = runner.Night{Workloads: opts.Workloads, Base: opts.Base, Out: opts.Out, Seed: firstSeed(now)}
	if harness.IsSet(fs, "seed") {
		n.Seed = opts.Seed
	}
	err = harness.RejectFlags(fs, true, "to nightly, which keeps one run of each kind of failure", "keep")
	if harness.IsSet(fs, "seeds") {
		err = simtest.Usagef("-seeds=%d: nightly makes runs until its time is up; want -for or -runs", opts.Seeds)
	}
	if opts.ListBugs || opts.ListFaults {
		err = simtest.Usagef("nightly prints no lists: want ordeal run -bug=list, or -nemesis=list")
	}
	if err != nil {
		return n, err
	}
	n.Shard, n.Shards, err = parseShard(shard)
	return n, err
}

// firstSeed is the first seed of a day; the date can be read from it.
func firstSeed(now time.Time) uint64 {
	y, m, d := now.UTC().Date()
	return uint64(y*10_000+int(m)*100+d) * seedsADay
}

// parseShard reads i/n.
func parseShard(text string) (i, n int, err error) {
	bad := simtest.Usagef("-shard=%s: want i/n, where n is 1 to %d and i from 0 to below n, such as 3/10", text,
		shardsMax)
	first, second, ok := strings.Cut(text, "/")
	if !ok {
		return 0, 0, bad
	}
	i, ierr := strconv.Atoi(first)
	n, nerr := strconv.Atoi(second)
	if ierr != nil || nerr != nil || n < 1 || n > shardsMax || i < 0 || i >= n {
		return 0, 0, bad
	}
	return i, n, nil
}

func nightly(ctx context.Context, n runner.Night) error {
	self, err := os.Executable()
	if err != nil {
		return failed(err)
	}
	sum, err := n.Run(ctx, harness.NewConsole(os.Stderr), self)
	if err != nil {
		return failed(err)
	}
	sum.Print(os.Stdout)
	return judged(sum.Verdict)
}
