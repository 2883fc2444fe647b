package runner

import (
	"flag"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/harness/search"
	"ordeal/harness/search/cli"
	"ordeal/nemesis"
)

// GoTests lets the Go tests of a package perform the searches of `ordeal run`, and makes the flags
// of that command flags of `go test`.
type GoTests struct {
	// Base is the directory to which the paths in the flags and in the output are relative. It is
	// itself relative to the package's directory.
	Base string

	// args holds the flags of `ordeal run` that the user has given.
	args []string
}

// flagsNotInTests lists the flags of `ordeal run` that `go test` defines itself, or that decide
// when a search ends and what it counts.
var flagsNotInTests = []string{"until-fail", "known", "for", "shrink", "repeat", "v", "json", "junit", "base"}

// Main does the work of the package's TestMain, and returns its exit code. A user who gives a flag
// of `ordeal run` is after runs, so unless -run is given too, only the test with the name primary
// is then performed.
func (g *GoTests) Main(m *testing.M, primary string) int {
	Child()

	cmd := NewCommand(flag.NewFlagSet("", flag.ContinueOnError))
	for _, name := range cli.FlagsExcept(cmd.FlagSet, flagsNotInTests...) {
		record := func(value string) error {
			g.args = append(g.args, "-"+name+"="+value)
			return nil
		}
		if f := cmd.FlagSet.Lookup(name); f.DefValue == "false" {
			flag.BoolFunc(name, f.Usage, record)
		} else {
			flag.Func(name, f.Usage, record)
		}
	}
	flag.Parse()

	if slices.Contains(g.args, "-nemesis="+cli.ListValue) || slices.Contains(g.args, "-bug="+cli.ListValue) {
		return cmd.Main(g.args)
	}
	if run := flag.Lookup("test.run").Value; len(g.args) > 0 && run.String() == "" {
		_ = run.Set("^" + primary + "$") // it accepts any text
	}
	return m.Run()
}

// A Scenario describes the runs of a search. Each field is the default of the flag with its name.
// A zero field keeps the default of `ordeal run`.
type Scenario struct {
	// Nodes is the number of stores, and Replicas that of the replicas of each region.
	Nodes, Replicas int
	// Regions is the initial number of regions.
	Regions int
	// Workloads lists the workloads, each of which gets one run per seed.
	Workloads []string
	// Clients is the number of concurrent clients.
	Clients int
	// Nemesis bounds the faults.
	Nemesis nemesis.Selection
	// Duration is the simulated length of the schedule of faults, which the steps of a run follow.
	Duration time.Duration
	// Checker decides whether a history is linearizable.
	Checker checker.Engine
}

// FromSeed is a value of Scenario.Nodes, Scenario.Replicas or Scenario.Regions that lets each seed
// choose the number.
const FromSeed = 0

// Open returns the command for a scenario and the user's flags. Without any flag, it has a single
// seed, which makes a smoke test of a few seconds. The command prints to t, and is closed with it.
//
// Open changes the working directory to Base, so t must not be a parallel test.
func (g *GoTests) Open(t *testing.T, s Scenario) *cli.Command {
	t.Helper()
	t.Chdir(g.Base)
	cmd := NewCommand(flag.NewFlagSet("", flag.ContinueOnError))
	cmd.Stdout = t.Output()
	cmd.Console = search.NewConsole(t.Output())
	cmd.ReplayCommand = func(dir string) string { return goRunCommand + " replay " + harness.ShellQuote(dir) }

	setDefault(cmd, "nodes", s.Nodes)
	setDefault(cmd, "replicas", s.Replicas)
	setDefault(cmd, "regions", s.Regions)
	setDefault(cmd, "workload", strings.Join(s.Workloads, ","))
	setDefault(cmd, "clients", s.Clients)
	setDefault(cmd, "duration", s.Duration)
	setDefault(cmd, "checker", s.Checker)
	if s.Nemesis != nil {
		cmd.SetDefault("nemesis", s.Nemesis)
	}
	// The user may still be reading the pages of `ordeal run`, which a test must not replace.
	cmd.SetDefault("out", filepath.Join(harness.DefaultOut, "test"))
	cmd.SetDefault("keep", 0)
	if len(g.args) == 0 {
		cmd.SetDefault("seeds", 1)
	}

	if err := cmd.Parse(g.args); err != nil {
		t.Fatal(err)
	}
	if err := cmd.Open(t.Context()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := cmd.Close(); err != nil {
			t.Error(err)
		}
	})
	return cmd
}

// setDefault changes the default of a flag, unless value is zero.
func setDefault[T comparable](cmd *cli.Command, name string, value T) {
	var zero T
	if value != zero {
		cmd.SetDefault(name, value)
	}
}
