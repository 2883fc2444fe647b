package runner

import (
	"flag"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"ordeal/checker"
	"ordeal/harness/runs"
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
	// isOpened is set once a test has called Open.
	isOpened bool
}

// flagsOfGoTest lists the flags of `ordeal run` that `go test` defines itself.
var flagsOfGoTest = []string{"v", "json", "cover"}

// Main does the work of the package's TestMain, and returns its exit code. A user who gives a flag
// of `ordeal run` is after runs. Unless -run is given too, only the test with the name primary
// is then performed, and it is an error if no test uses the flags.
func (g *GoTests) Main(m *testing.M, primary string) int {
	Child()

	cmd := NewCommand(flag.NewFlagSet("", flag.ContinueOnError))
	DefineDryRun(cmd)
	for _, name := range cli.FlagsExcept(cmd.FlagSet, flagsOfGoTest...) {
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
	if len(g.args) == 0 || flag.Lookup("test.list").Value.String() != "" {
		return m.Run()
	}

	if slices.ContainsFunc(g.args, onlyPrints) {
		cmd.SetDefault("v", testing.Verbose())
		if code := cmd.Main(g.args); code != cli.ExitOK || testing.Verbose() {
			return code
		}
		fmt.Println("no test has run; this counts as a failure without -v, or go test would hide the text above")
		return cli.ExitUsage
	}
	if run := flag.Lookup("test.run").Value; run.String() == "" {
		_ = run.Set("^" + primary + "$") // it accepts any text
	}
	code := m.Run()
	if code == cli.ExitOK && !g.isOpened {
		fmt.Printf("no test has used %s; select %s with -run\n", strings.Join(g.args, " "), primary)
		return cli.ExitUsage
	}
	return code
}

// onlyPrints reports whether an element of GoTests.args requests a list instead of runs.
func onlyPrints(arg string) bool {
	return slices.Contains([]string{"-nemesis=" + cli.ListValue, "-bug=" + cli.ListValue, "-dry-run=true"}, arg)
}

// A Scenario describes the runs of a search. Each field is the default of the flag with its name.
// A zero field keeps the default of `ordeal run`.
type Scenario struct {
	// Nodes is the number of stores, and Replicas that of the replicas of each region.
	Nodes, Replicas int
	// Regions is the initial number of regions.
	Regions int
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
	g.isOpened = true
	cmd := NewCommand(flag.NewFlagSet("", flag.ContinueOnError))
	DefineDryRun(cmd)
	cmd.Stdout = t.Output()
	cmd.Console = search.NewConsole(t.Output())
	cmd.ReplayCommand = func(dir string) string { return goRunCommand + " replay " + runs.ShellQuote(dir) }

	setDefault(cmd, "nodes", s.Nodes)
	setDefault(cmd, "replicas", s.Replicas)
	setDefault(cmd, "regions", s.Regions)
	setDefault(cmd, "clients", s.Clients)
	setDefault(cmd, "duration", s.Duration)
	setDefault(cmd, "checker", s.Checker)
	if s.Nemesis != nil {
		cmd.SetDefault("nemesis", s.Nemesis)
	}
	// The user may still be reading the pages of `ordeal run`, which a test must not replace.
	cmd.SetDefault("out", filepath.Join(runs.DefaultOut, "test"))
	cmd.SetTestDefaults()
	if len(g.args) == 0 {
		cmd.SetDefault("seeds", 1)
	}
	fmt.Print(coverageNote(testing.CoverMode(), flag.Lookup("test.run").Value.String()))

	if err := cmd.Parse(g.args); err != nil {
		t.Fatal(err)
	}
	ctx := cli.BeforeTimeout(t.Context(), t)
	if err := cmd.Open(ctx); err != nil && ctx.Err() != nil {
		t.Fatal("no worker was built before -timeout; raise that, or lift it with -timeout=0")
	} else if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := cmd.Close(); err != nil {
			t.Error(err)
		}
	})
	return cmd
}

// coverageNote returns the line that `go test -cover` shows in place of its percentage, which omits
// the store. It returns "" without -cover, or if -run is empty, as the unit tests then run too.
func coverageNote(coverMode, run string) string {
	if coverMode == "" || run == "" {
		return ""
	}
	return "coverage: the store runs in other processes; measure it with " + goRunCommand + " run -cover\n"
}

// setDefault changes the default of a flag, unless value is zero.
func setDefault[T comparable](cmd *cli.Command, name string, value T) {
	var zero T
	if value != zero {
		cmd.SetDefault(name, value)
	}
}
