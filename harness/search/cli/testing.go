package cli

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/harness/search"
	"ordeal/internal/phrase"
)

// flagsVariable is the environment variable with flags for Test, which are those of Main:
//
//	ORDEAL_FLAGS='-seeds=1000 -duration=1m' go test -run '^TestStore$'
const flagsVariable = "ORDEAL_FLAGS"

// testShrinkBudget is the default of -shrink in Test.
const testShrinkBudget = 5 * time.Second

// Test performs a search in which each run is a subtest: `go test -run 'TestStore/seed=7$'` repeats
// one. A run that is not OK leaves its files below out/TESTNAME in the package's directory, and
// fails its subtest unless its failure is known or documented. The first finding is shrunk for a
// few seconds. The cases in the package's testdata/cases run first, each as a subtest such as
// "case=lost-write".
//
// The flags in the environment variable ORDEAL_FLAGS override c and seeds. They are split at white
// space, without quoting, and -json and -junit are rejected.
func Test(t *testing.T, c harness.Config, seeds int) {
	t.Helper()
	if seeds < 1 {
		t.Fatalf("invalid number of seeds %d: want 1 or more", seeds)
	}
	command := fmt.Sprintf("go test -run '^%s$'", t.Name())
	cmd := New(command, flag.NewFlagSet(flagsVariable, flag.ContinueOnError), c)
	cmd.Stdout = t.Output()
	cmd.Console = search.NewConsole(t.Output())
	cmd.ReplayCommand = func(dir string) string {
		return flagsVariable + "=" + harness.ShellQuote("replay "+dir) + " " + command
	}

	cmd.SetDefault("seeds", seeds)
	cmd.SetDefault("keep", 0)
	cmd.SetDefault("shrink", testShrinkBudget)
	cmd.SetDefault("out", filepath.Join(cmp.Or(c.Out, harness.DefaultOut), t.Name()))

	cmd.Job = func(ctx context.Context) (checker.Verdict, error) {
		return checker.OK, cmd.RunSubtests(ctx, t, failOnFinding) // the subtests have reported the failures
	}
	cmd.Prepare = func(context.Context) error {
		return RejectFlags(cmd.FlagSet, true, "to a Go test; use the flags of go test", "json", "junit")
	}

	flags := os.Getenv(flagsVariable)
	code := cmd.Main(strings.Fields(flags))
	if code != ExitOK {
		t.Errorf("%s=%q: exit code %d", flagsVariable, flags, code)
	}
}

// A RunCheck decides whether a run fails its subtest t. finding names the failure of the run. It is
// "" if the run is OK, or if its failure is known or documented.
type RunCheck func(t *testing.T, run *harness.Summary, finding string)

// failOnFinding is the RunCheck of Test.
func failOnFinding(t *testing.T, run *harness.Summary, finding string) {
	if finding != "" {
		t.Errorf("%s: %s", run.Verdict, finding)
	}
}

// RunSubtests performs the search of an open Command within a Go test, and prints its results. Each
// run is a subtest such as "seed=7", or "register/seed=7" if several workloads are selected, in
// which check is called. The error is the one that has ended the search, or nil.
func (cmd *Command) RunSubtests(ctx context.Context, t *testing.T, check RunCheck) error {
	tests := &subtests{parent: t, check: check, workload: cmd.Workload, running: map[runID]*testing.T{}}
	hooks := search.Hooks{AroundRun: tests.run, AroundCase: tests.runCase, OnRun: tests.checkRun}
	hooks.OnGaps = func(reason string) { t.Error(phrase.Printable(reason)) }
	_, err := cmd.SearchAndReport(ctx, hooks)
	return err
}

// subtests provides the hooks of RunSubtests.
type subtests struct {
	parent *testing.T
	check  RunCheck
	// workload is the value of -workload.
	workload string
	// running holds the subtest of each run in progress.
	running map[runID]*testing.T
	// runningCase is the subtest of the case in progress, or nil.
	runningCase *testing.T
}

// runID identifies a run within a search.
type runID struct {
	workload string
	seed     uint64
}

// run performs a run in a subtest, unless the flag -run of `go test` excludes that subtest.
func (s *subtests) run(c harness.Config, perform func()) {
	name := fmt.Sprintf("seed=%d", c.Seed)
	if c.Workload != s.workload { // several workloads are selected
		name = c.Workload + "/" + name
	}
	s.parent.Run(name, func(t *testing.T) {
		id := runID{workload: c.Workload, seed: c.Seed}
		s.running[id] = t
		perform()
		delete(s.running, id)
	})
}

// runCase runs a case in a subtest, unless the flag -run of `go test` excludes that subtest.
func (s *subtests) runCase(name string, perform func()) {
	s.parent.Run("case="+name, func(t *testing.T) {
		s.runningCase = t
		perform()
		s.runningCase = nil
	})
}

// checkRun checks a run in its subtest. A run outside of a subtest, such as one without faults that
// precedes the search, is checked in the parent test.
func (s *subtests) checkRun(sum *harness.Summary, finding string) {
	t := cmp.Or(s.runningCase, s.running[runID{workload: sum.Workload, seed: sum.Seed}], s.parent)
	s.check(t, sum, finding)
}
