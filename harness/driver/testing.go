package driver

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
)

// FlagsVariable is the environment variable with flags for Test, which are those of Main:
//
//	ORDEAL_FLAGS='-seeds=1000 -duration=1m' go test -run '^TestStore$'
const FlagsVariable = "ORDEAL_FLAGS"

// testShrinkBudget is the default of -shrink in Test.
const testShrinkBudget = 5 * time.Second

// Test performs a search in which each run is a subtest: `go test -run 'TestStore/seed=7$'` repeats
// one. A run that is not OK leaves its files below out/TESTNAME in the package's directory, and fails
// its subtest unless its failure is known or documented. The first finding is shrunk for a few seconds.
//
// The flags in [FlagsVariable] override c and seeds. They are split at white space, without
// quoting, and -json and -junit are rejected.
func Test(t *testing.T, c harness.Config, seeds int) {
	t.Helper()
	if seeds < 1 {
		t.Fatalf("invalid number of seeds %d: want 1 or more", seeds)
	}
	command := fmt.Sprintf("go test -run '^%s$'", t.Name())
	d := New(command, flag.NewFlagSet(FlagsVariable, flag.ContinueOnError), c)
	d.Stdout = t.Output()
	d.Console = NewConsole(t.Output())
	d.ReplayCommand = func(dir string) string {
		return FlagsVariable + "=" + harness.ShellQuote("replay "+dir) + " " + command
	}

	d.SetDefault("seeds", seeds)
	d.SetDefault("keep", 0)
	d.SetDefault("shrink", testShrinkBudget)
	d.SetDefault("out", filepath.Join(cmp.Or(c.Out, harness.DefaultOut), t.Name()))

	d.Job = func(ctx context.Context) (checker.Verdict, error) {
		tests := &subtests{parent: t, workload: d.Workload}
		s := d.newSearch(new(Results), tests)
		s.around = tests.run
		_, err := s.runAndReport(ctx)
		return checker.OK, err // the subtests have reported the failures
	}
	d.Prepare = func(context.Context) error {
		return RejectFlags(d.FlagSet, true, "to a Go test; use the flags of go test", "json", "junit")
	}

	flags := os.Getenv(FlagsVariable)
	code := d.Main(strings.Fields(flags))
	if code != ExitOK {
		t.Errorf("%s=%q: exit code %d", FlagsVariable, flags, code)
	}
}

// subtests is the Series of Test. It reports each run in a subtest.
type subtests struct {
	noSeries
	parent *testing.T
	// workload is the value of -workload.
	workload string
	// current is the subtest of the run in progress.
	current *testing.T
}

// run performs a run in a subtest, unless the flag -run of `go test` excludes that subtest.
func (s *subtests) run(c harness.Config, perform func()) {
	name := fmt.Sprintf("seed=%d", c.Seed)
	if c.Workload != s.workload { // several workloads are selected
		name += "," + c.Workload
	}
	s.parent.Run(name, func(t *testing.T) {
		s.current = t
		perform()
	})
}

// Record implements Series.
func (s *subtests) Record(_ context.Context, sum *harness.Summary, f *Finding) error {
	s.current.Log(sum)
	if f != nil && f.AffectsVerdict() {
		s.current.Error(sum.Err())
	}
	return nil
}
