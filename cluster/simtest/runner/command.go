package runner

import (
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"ordeal/cluster/simtest"
	"ordeal/cluster/simtest/bugs"
	"ordeal/cluster/simtest/internal/state"
	clustersim "ordeal/cluster/simtest/sim"
	"ordeal/harness"
	"ordeal/harness/runs"
	"ordeal/harness/search/cli"
	"ordeal/workloads"
)

// Program is the name under which runs of Ordeal's store are recorded.
const Program = "ordeal run"

// Default flag values for Ordeal's store.
const (
	defaultSeeds   = 5
	defaultClients = 8
	// defaultDuration is the part of the workload that has a schedule. The clients then continue
	// through the steps, which take much longer.
	defaultDuration = 4 * time.Second
)

// NewCommand returns the command for Ordeal's store and adds its flags to fs.
//
// The searcher's Prepare function creates the pool of workers. With -bug or
// -cover, it first builds a worker from the source tree.
func NewCommand(fs *flag.FlagSet) *cli.Command {
	var options simtest.Config
	options.DefineOptions(fs)
	optionNames := cli.FlagsExcept(fs)
	d := cli.New(Program, fs, harness.Config{
		Workload: strings.Join(defaultWorkloads(), ","),
		Clients:  defaultClients,
		Duration: defaultDuration,
		Files:    runs.Files{Compact: true},
		Subject:  runs.Subject{Name: "ordeal", Version: runs.Revision()},
	})
	d.SetDefault("seeds", defaultSeeds)
	fs.Lookup("workload").Usage = "comma-separated workload `names` (" + strings.Join(state.Workloads(), ", ") +
		"), or \"all\""
	fs.Lookup("keep").Usage += "; with -until-fail, none by default"
	d.ReplayCommand = ReplayCommand
	d.OwnWorkloads = state.Workloads()
	d.Passes = simtest.Passes
	d.BuildOptions = []string{"bug"}
	d.RunOptions = optionNames
	d.OpenBuild = func(b runs.Build, paths map[string]string) (runs.Executor, error) {
		return newPoolOf(paths[b.Files[0].Path]), nil
	}
	d.OpenDebugBuild = func(ctx context.Context) (runs.Executor, error) {
		return newDebugPool(ctx, d.Console, options.Bug)
	}
	d.States = map[string]string{}
	for _, s := range clustersim.States() {
		d.States[s.Name] = s.About
	}
	cover := fs.Bool("cover", false,
		"measure the statement coverage of the store, and write "+runs.CoveragePage+" to -out")
	d.ShortHelp = append(d.ShortHelp, "nodes", "bug")
	d.Validate = func() error {
		selectWorkloads(d)
		if options.Bug == "" {
			d.FailingCommand = command() + " run -bug=stale-read -workload=register -seeds=1"
		}
		if d.UntilFail && !cli.IsSet(fs, "keep") {
			d.Keep = 0 // the user is after a failure, and any seed can be repeated
		}
		if d.Unattended && d.Options["nodes"] == "" && d.ReplayPath == "" {
			// A small seed, even one that is resumed, must not weaken a nightly run, nor make it another series.
			d.Options["nodes"] = state.AnyValue
			d.Measured = append(d.Measured, "nodes")
		}
		return checkFlags(d, options.Bug, *cover)
	}
	d.Prepare = func(ctx context.Context) error {
		if options.Bug == cli.ListValue {
			printBugs(d.Stdout)
			return cli.Exit(cli.ExitOK)
		}
		notePDFlags(d)
		return startWorkers(ctx, d, options.Bug, *cover)
	}
	return d
}

// AddValidation makes the searcher of the simulated store call check first, once the flags are
// parsed. An error from check ends the command before anything is built.
func AddValidation(d *cli.Command, check func() error) {
	validate := d.Validate
	d.Validate = func() error {
		if err := check(); err != nil {
			return err
		}
		return validate()
	}
}

// startWorkers gives the searcher its executor and, with -base, that of the base revision.
func startWorkers(ctx context.Context, d *cli.Command, bug string, cover bool) error {
	pool, err := NewPool(ctx, d.Console, bug)
	if err != nil {
		return err
	}
	d.Executor = pool
	if bug != "" {
		d.Suffix = "-" + bug
	}
	if cover {
		if err := pool.MeasureCoverage(ctx, d.Console); err != nil {
			return err
		}
	}
	d.Build.Files = []runs.BuildFile{{Path: pool.path, Needed: true}}
	if d.BaseRevision == "" {
		return nil
	}
	d.Base, err = newBasePool(ctx, d.Console, d.BaseRevision)
	return err
}

// defaultWorkloads returns workloads.Defaults in the order of a search. It adds the workload pd,
// whose runs are cheap. Transactions come early, because they alone reach a large part of the
// store, whereas the raw workloads mostly find the same bugs.
func defaultWorkloads() []string {
	const transactions = "txn"
	raw := slices.DeleteFunc(workloads.Defaults(), func(name string) bool { return name == transactions })
	return slices.Insert(raw, 1, workloads.PD, transactions)
}

// selectWorkloads expands -workload=all. It omits the workload pd if the other flags do not suit
// it, unless the user has named it.
func selectWorkloads(d *cli.Command) {
	names := d.Workloads()
	if d.Workload == "all" {
		names = state.Workloads()
	} else if cli.IsSet(d.FlagSet, "workload") || !slices.Equal(names, defaultWorkloads()) {
		return // the user or a replayed run has chosen them
	}
	if !simtest.SuitsPD(d.ConfigFor(workloads.PD, d.Seed)) {
		names = slices.DeleteFunc(names, func(name string) bool { return name == workloads.PD })
	}
	d.Workload = strings.Join(names, ",")
}

// notePDFlags names the flags that have no effect because pd is the only workload. They are no
// error, since the command that repeats a run has all flags of its search.
func notePDFlags(d *cli.Command) {
	var unused []string
	for _, name := range []string{
		"duration", "clients", "rate", "nodes", "replicas", "regions", "set", "size", "checker",
	} {
		if f := d.FlagSet.Lookup(name); f != nil && f.Value.String() != f.DefValue {
			unused = append(unused, "-"+name)
		}
	}
	if d.Workload == workloads.PD && len(unused) > 0 {
		d.Console.Line("the workload pd has no cluster and no clients, and ignores %s", strings.Join(unused, ", "))
	}
}

// checkFlags rejects flags that have no effect and invalid options, before a worker is built or
// started.
func checkFlags(d *cli.Command, bug string, cover bool) error {
	fs := d.FlagSet
	others := func(names ...string) []string {
		// In a test, the flag set also holds the flags of package testing.
		return slices.DeleteFunc(cli.FlagsExcept(fs, names...), func(n string) bool {
			return strings.HasPrefix(n, "test.")
		})
	}
	switch {
	case bug == cli.ListValue:
		return cli.RejectFlags(fs, true, "with -bug=list", others("bug")...)
	case d.Nemesis == cli.ListValue:
		return cli.RejectFlags(fs, true, "with -nemesis=list", others("nemesis", "v", "json")...)
	}
	if err := cli.RejectFlags(fs, cover, "with -cover", "bug"); err != nil {
		return err
	}
	for _, name := range d.Workloads() {
		if _, err := simtest.Decode(d.ConfigFor(name, d.Seed)); err != nil {
			return err
		}
	}
	return nil
}

// printBugs prints each planted bug with the flags that find it quickly.
func printBugs(w io.Writer) {
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	for _, b := range bugs.All() {
		fmt.Fprintf(table, "%s\t-workload=%s -nemesis=%s  %s\n", b.Name, b.Workload, b.Nemesis, b.Defect)
	}
	table.Flush()
}

// ReplayCommand returns the `ordeal replay` command for a directory, as the user would type it. Its
// paths stay relative, so it also works for a copy of the directory on another machine.
func ReplayCommand(dir string) string { return command() + " replay " + runs.ShellQuote(dir) }

// goRunCommand starts `ordeal` in the root of its repository.
const goRunCommand = "go run ./cmd/ordeal"

// command returns the shell command that starts this program.
func command() string {
	if strings.Contains(os.Args[0], "go-build") { // go run or go test
		return goRunCommand
	}
	return runs.ShellQuote(os.Args[0])
}
