package workloads_test

import (
	"bytes"
	"context"
	"flag"
	"io"
	"os"
	"path/filepath"
	"runtime/debug"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/cluster/simtest/runner"
	"ordeal/harness"
	"ordeal/harness/search"
	"ordeal/harness/search/cli"
)

// storeDriver provides the flags of `ordeal run` for `go test ./workloads -nemesis=all -seeds=20`.
// Tests do not modify it.
var storeDriver = runner.NewDriver(flag.NewFlagSet("", flag.ContinueOnError))

// short holds the flags that TestNemesis uses if none are given. They make a smoke test of a few
// seconds.
var short = map[string]string{"seeds": "1", "duration": "5s"}

// testOut is the default of -out. It differs from that of `ordeal run`, whose pages the user may still
// be reading.
var testOut = filepath.Join(harness.DefaultOut, "test")

// notInTests lists the flags of `ordeal run` that go test already defines, or that control a
// search.
var notInTests = []string{"until-fail", "known", "for", "shrink", "repeat", "v", "json", "junit", "base"}

// TestMain exposes the flags of storeDriver as test flags. If none is set, the tests use the short
// defaults.
func TestMain(m *testing.M) {
	runner.Child()
	debug.SetGCPercent(400) // simulations allocate much and keep little
	storeDriver.SetDefault("out", testOut)
	storeDriver.SetDefault("keep", 0) // like the Go tests of other systems
	flagsSet := false
	for _, name := range cli.FlagsExcept(storeDriver.FlagSet, notInTests...) {
		set := func(value string) error { flagsSet = true; return storeDriver.FlagSet.Set(name, value) }
		if f := storeDriver.FlagSet.Lookup(name); f.DefValue == "false" {
			flag.BoolFunc(name, f.Usage, set)
		} else {
			flag.Func(name, f.Usage, set)
		}
	}
	flag.Parse()
	if !flagsSet {
		for name, value := range short {
			storeDriver.SetDefault(name, value)
		}
	} else if storeDriver.Nemesis == cli.ListValue {
		os.Exit(storeDriver.Main(nil))
	} else if run := flag.Lookup("test.run").Value; run.String() == "" {
		_ = run.Set("^TestNemesis$") // flags select runs, not the other tests of the package
	}
	// Directories are relative to the module's root, as for `go run ./cmd/ordeal`.
	if !filepath.IsAbs(storeDriver.Out) && storeDriver.Out != "" {
		storeDriver.Out = filepath.Join("..", storeDriver.Out)
	}
	switch cases := storeDriver.FlagSet.Lookup("cases").Value; {
	case cases.String() == search.CasesDir:
		storeDriver.SetDefault("cases", filepath.Join("..", search.CasesDir)) // only the default may be missing
	case cases.String() != "" && !filepath.IsAbs(cases.String()):
		_ = cases.Set(filepath.Join("..", cases.String())) // it accepts any text
	}
	storeDriver.ReplayCommand = func(dir string) string {
		return "go run ./cmd/ordeal replay " + harness.ShellQuote(strings.TrimPrefix(dir, "../"))
	}
	if err := storeDriver.Open(context.Background()); err != nil {
		os.Exit(cli.Report(storeDriver.Console, err))
	}
	defer storeDriver.Close()
	m.Run()
}

// TestNemesis runs workloads under faults in simulated clusters, with a subtest for each run. It
// has the flags, the workers, the directories and the output of `ordeal run`. An
// INCONCLUSIVE run fails the test too.
func TestNemesis(t *testing.T) {
	t.Parallel()
	d := *storeDriver
	d.Driver = new(*d.Driver)
	d.Stdout = fromRoot{t.Output()}
	d.Console = search.NewConsole(t.Output())
	require.NoError(t, d.RunSubtests(t.Context(), t))
}

// fromRoot makes the paths in the output relative to the module's root, where the user runs go test.
type fromRoot struct{ io.Writer }

// Write implements io.Writer.
func (w fromRoot) Write(text []byte) (int, error) {
	_, err := w.Writer.Write(bytes.ReplaceAll(text, []byte(": ../"), []byte(": ")))
	return len(text), err
}

// runOne performs a run that must be OK: INCONCLUSIVE fails the test too.
func runOne(t *testing.T, c harness.Config) *harness.Summary {
	s, err := storeDriver.Run(context.WithoutCancel(t.Context()), c)
	require.NoError(t, err)
	t.Log(s)
	if s.Verdict != checker.OK {
		report := strings.TrimPrefix(filepath.Join(s.RunDir, harness.ReportFile), "../")
		t.Errorf("%s: %s\nreport: %s\nreplay: %s", s.Verdict, s.Reason(), report, s.Replay)
	}
	return s
}
