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
	"ordeal/harness/runs"
	"ordeal/harness/search"
)

// flagsVariable is the environment variable with flags for Test, which are those of Main:
//
//	ORDEAL_FLAGS='-seeds=1000 -duration=1m' go test -run '^TestStore$'
const flagsVariable = "ORDEAL_FLAGS"

// testShrinkBudget is the default of -shrink in Test.
const testShrinkBudget = 5 * time.Second

// Test performs a search in which each run is a subtest: `go test -run 'TestStore/seed=7$'` repeats
// one. Unless c has just that workload, the name begins with it, as in "scan/seed=7"; see also
// [Command.RunSubtests]. A run that is not OK leaves its files below out/TESTNAME in the package's
// directory, and fails its subtest unless its failure is known or documented. The first finding is
// shrunk for a few seconds. The cases in the package's testdata/cases run first, each as a subtest
// such as "case=lost-write".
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
		return flagsVariable + "=" + runs.ShellQuote("replay "+dir) + " " + command
	}

	cmd.SetDefault("seeds", seeds)
	cmd.SetTestDefaults()
	cmd.SetDefault("shrink", testShrinkBudget)
	cmd.SetDefault("out", filepath.Join(cmp.Or(c.Out, runs.DefaultOut), t.Name()))

	cmd.Job = func(ctx context.Context) (checker.Verdict, error) {
		// The subtests have reported the failures.
		return checker.OK, cmd.runSubtests(ctx, t, failOnFinding, c.WithDefaults().Workload)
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
type RunCheck func(t *testing.T, run *runs.Summary, finding string)

// failOnFinding is the RunCheck of Test.
func failOnFinding(t *testing.T, run *runs.Summary, finding string) {
	if finding != "" {
		t.Errorf("%s: %s", run.Verdict, finding)
	}
}

// SetTestDefaults changes the defaults of the flags to follow -v and -short of `go test`.
func (cmd *Command) SetTestDefaults() {
	cmd.SetDefault("v", testing.Verbose())
	if !testing.Verbose() {
		cmd.SetDefault("keep", 0) // nothing would name the reports of passing runs
	}
	if testing.Short() {
		cmd.SetDefault("seeds", 1)
		cmd.SetDefault("workload", cmd.Workloads()[0])
	}
}

// stopReserveMin is the least time that a search gets to stop and to report before a test's deadline.
const stopReserveMin = 2 * time.Second

// BeforeTimeout returns a context that is canceled with search.ErrOutOfTime shortly before the
// -timeout of `go test`, which would end the process with a dump of its goroutines.
func BeforeTimeout(ctx context.Context, t *testing.T) context.Context {
	deadline, hasDeadline := t.Deadline()
	if !hasDeadline {
		return ctx
	}
	// Not WithDeadline: the runs expect context.Canceled.
	ctx, cancel := context.WithCancelCause(ctx)
	left := time.Until(deadline)
	timer := time.AfterFunc(left-max(left/50, stopReserveMin), func() { cancel(search.ErrOutOfTime) })
	t.Cleanup(func() { timer.Stop() })
	return ctx
}
