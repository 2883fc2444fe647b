// Command bench compares the speed of this store with Dragonboat, another multi-group Raft library
// in Go, and with etcd.
//
// A comparison consists of pairs of runs, one for each side. Each run is a child process that
// starts three stores on the local disk and drives them with closed-loop clients. Both sides use
// the same GOMAXPROCS, GOGC, clients, keys and value sizes. The output has the median of each side
// and the ratio of the medians. A pair is repeated if other programs used the machine. README.md
// describes each side and explains the figures.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"ordeal/cluster/daemon"
)

// options holds the command-line flags. parseOptions describes each of them.
type options struct {
	pairs, retries         int
	procs, gogc            int
	warmUp, window         time.Duration
	otherCoresMax          float64
	scenarios, sides       string
	dir, jsonPath, profile string
	before                 string
	list                   bool

	// child and side are set in the child process that runs one side.
	child, side string
}

// parseOptions exits the process on -help or a malformed flag. It leaves the validation of values
// to run.
func parseOptions() options {
	var o options
	flag.IntVar(&o.pairs, "pairs", 5, "number of paired runs per scenario")
	flag.IntVar(&o.retries, "retries", 2,
		"maximum number of retries of a pair when the machine is busy; the last attempt is kept and flagged")
	flag.Float64Var(&o.otherCoresMax, "foreign", 0.25, "number of cores that other programs may use during a pair")
	flag.IntVar(&o.procs, "procs", 8, "GOMAXPROCS for each system under test")
	flag.IntVar(&o.gogc, "gogc", 100, "GOGC for each system under test")
	flag.DurationVar(&o.warmUp, "warm", 2*time.Second, "duration of the warm-up")
	flag.DurationVar(&o.window, "window", 4*time.Second, "duration of the measurement")
	flag.StringVar(&o.scenarios, "scenarios", "",
		"comma-separated scenarios to run; a trailing * matches any suffix "+
			"(default all)")
	flag.StringVar(&o.sides, "sides", "", "comma-separated systems (sides) to compare; "+
		"the first is the numerator of the ratio (default depends on the scenario)")
	flag.StringVar(&o.dir, "dir", "",
		"data directory (default a new temporary directory)")
	flag.StringVar(&o.jsonPath, "json", "", "file to write each run to, as JSON lines")
	flag.StringVar(&o.before, "before", "",
		"`program` built from this directory at an earlier commit, which runs as the side \"before\"")
	flag.StringVar(&o.profile, "profile", "", "directory for the CPU and allocation profiles of each run")
	flag.BoolVar(&o.list, "list", false, "list the scenarios and exit")
	flag.StringVar(&o.child, "child", "", "scenario to run in this process (internal)")
	flag.StringVar(&o.side, "side", "", "side to run with -child (internal)")
	flag.Usage = func() {
		fmt.Fprintf(os.Stderr,
			"bench compares this store with Dragonboat in paired runs.\n\n  go run . -scenarios='write-48-*' "+
				"-pairs=5\n\n")
		flag.PrintDefaults()
	}
	flag.Parse()
	return o
}

// main has three roles: the parent that compares, the child that runs one side (-child), and a
// server of the side "served", whose first argument is its role.
func main() {
	var err error
	if len(os.Args) > 1 && (os.Args[1] == string(daemon.Store) || os.Args[1] == string(daemon.RolePD)) {
		err = serve(daemon.Role(os.Args[1]), os.Args[2:])
	} else {
		err = run(parseOptions())
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

// run lists the scenarios, runs one side as the child, or runs the comparison as the parent. The
// child prints its result as one line of JSON, which runSide reads.
func run(o options) error {
	if flag.NArg() > 0 {
		return fmt.Errorf("unexpected arguments %q; see -help", flag.Args())
	}
	if o.list {
		for _, s := range scenarios {
			fmt.Printf("%-20s %s\n", s.Name, s.description())
		}
		return nil
	}
	if o.child != "" {
		r, err := runChild(o)
		if err != nil {
			return err
		}
		return json.NewEncoder(os.Stdout).Encode(r)
	}
	chosen, err := selectScenarios(o.scenarios)
	if err != nil {
		return err
	}
	if o.sides != "" {
		for s := range strings.SplitSeq(o.sides, ",") {
			if _, ok := makeSide[s]; !ok && (s != sideBefore || o.before == "") {
				return fmt.Errorf("unknown side %q (valid: %q, or %q with -before)", s,
					slices.Sorted(maps.Keys(makeSide)), sideBefore)
			}
		}
	}
	if o.pairs < 1 || o.procs < 1 || o.gogc < 1 || o.window <= 0 {
		return errors.New("-pairs, -procs, -gogc and -window must be positive")
	}
	return compare(o, chosen)
}

// profileDirEnv names the environment variable with the directory for the servers' profiles, which
// cover their whole lifetime.
const profileDirEnv = "ORDEAL_BENCH_PROFILE"

// serve runs one node of a cluster of servers, as the ordeal command does.
func serve(role daemon.Role, args []string) error {
	var s daemon.Settings
	fs := flag.NewFlagSet(string(role), flag.ExitOnError)
	s.Register(fs, role)
	if err := fs.Parse(args); err != nil {
		return err
	}
	if err := errors.Join(daemon.Load(fs, s.Config, os.LookupEnv), s.Complete()); err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	var runErr error
	err := withProfile(options{profile: os.Getenv(profileDirEnv), child: string(role), side: fmt.Sprint(s.ID)},
		func() { runErr = daemon.Run(ctx, s) })
	return errors.Join(runErr, err)
}
