// Command bench compares the speed of this store with Dragonboat, another multi-group Raft library
// in Go. The directory versus has the comparison with etcd.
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
	"text/tabwriter"
	"time"

	"ordeal/cluster/daemon"
)

// options holds the command-line flags.
type options struct {
	// scenarios is the comma-separated list of scenarios, or "" for all.
	scenarios string
	// sides is the comma-separated list of sides, or "" for each scenario's default.
	sides string
	// list prints the scenarios instead of running them.
	list bool
	// before is the path of an earlier build of this program; see sideBefore.
	before string

	// pairs is the number of paired runs per scenario.
	pairs int
	// retries is how often a pair is repeated if it fails or is disturbed.
	retries int
	// otherCoresMax is the load of other programs, in cores, above which a pair is disturbed.
	otherCoresMax float64
	// procs is the GOMAXPROCS of each side.
	procs int
	// gogc is the GOGC of each side.
	gogc int
	// warmUp is the duration of the load before the measurement.
	warmUp time.Duration
	// window is the duration of the measurement.
	window time.Duration

	// dir is the data directory. The parent gives each child a subdirectory of its own.
	dir string
	// jsonPath is the file that receives each result, or "" for none.
	jsonPath string
	// profile is the directory for profiles, or "" for none.
	profile string

	// child is the scenario that this process runs. It is "" in the parent.
	child string
	// side is the side on which the child runs the scenario.
	side string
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
		"comma-separated scenarios to run; a trailing * matches any suffix (default all)")
	flag.StringVar(&o.sides, "sides", "", "comma-separated systems (sides) to compare; "+
		"the first is the numerator of the ratio (default depends on the scenario)")
	flag.StringVar(&o.dir, "dir", "", "data directory (default a new temporary directory)")
	flag.StringVar(&o.jsonPath, "json", "", "file to write each run to, as JSON lines")
	flag.StringVar(&o.before, "before", "",
		"`program` built from this directory at an earlier commit, which runs as the side \"before\"")
	flag.StringVar(&o.profile, "profile", "", "directory for the CPU and allocation profiles of each run")
	flag.BoolVar(&o.list, "list", false, "list the scenarios and exit")
	flag.StringVar(&o.child, "child", "", "scenario to run in this process (internal)")
	flag.StringVar(&o.side, "side", "", "side to run with -child (internal)")
	flag.Usage = func() {
		fmt.Fprint(os.Stderr, "bench compares this store with Dragonboat in paired runs.\n\n"+
			"  go run . -scenarios='write-48-*' -pairs=5\n\n")
		flag.PrintDefaults()
	}
	flag.Parse()
	return o
}

// main has three roles: the parent that compares, the child that runs one side (-child), and a
// server of the side "served", whose first argument is its role.
func main() {
	var role daemon.Role
	if len(os.Args) > 1 {
		role = daemon.Role(os.Args[1])
	}
	var err error
	if role == daemon.RoleStore || role == daemon.RolePD {
		err = serve(role, os.Args[2:])
	} else {
		o := parseOptions()
		err = run(o)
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
		table := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
		for _, s := range scenarios {
			fmt.Fprintf(table, "%s\t%s\n", s.Name, s.description())
		}
		return table.Flush()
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
			isEarlierBuild := s == sideBefore && o.before != ""
			if makeSide[s] == nil && !isEarlierBuild {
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
	if err := s.Load(fs, os.LookupEnv); err != nil {
		return err
	}
	if err := s.Complete(); err != nil {
		return err
	}

	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	name := fmt.Sprintf("%s-%d", role, s.ID)
	var runErr error
	err := withProfile(os.Getenv(profileDirEnv), name, func() { runErr = daemon.Run(ctx, s) })
	return errors.Join(runErr, err)
}
