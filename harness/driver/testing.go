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

// Test performs one run per seed, each as a subtest: `go test -run 'TestStore/seed=7$'` repeats
// one. A run that is not OK fails its subtest and leaves its files below out/TESTNAME in the
// package's directory. The first failure is shrunk for a few seconds.
//
// The flags in [FlagsVariable] override c and seeds. They are split at white space, without
// quoting, and -json, -junit and -known are rejected.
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
		return FlagsVariable + "=" + harness.ShellQuote("-replay="+dir) + " " + command
	}

	d.SetDefault("seeds", seeds)
	d.SetDefault("keep", 0)
	d.SetDefault("shrink", testShrinkBudget)
	d.SetDefault("out", filepath.Join(cmp.Or(c.Out, harness.DefaultOut), t.Name()))

	d.Job = func(ctx context.Context) (checker.Verdict, error) {
		for c := range d.Configs {
			name := fmt.Sprintf("seed=%d", c.Seed)
			if c.Workload != d.Workload { // several workloads are selected
				name += "," + c.Workload
			}
			passed := t.Run(name, func(t *testing.T) { d.test(t, c) })
			if !passed && (d.UntilFail || ctx.Err() != nil) {
				break
			}
		}
		return checker.OK, nil // the subtests have reported the failures
	}
	d.Prepare = func(context.Context) error {
		return RejectFlags(d.FlagSet, true, "to a Go test; use the flags of go test", "json", "junit", "known")
	}

	flags := os.Getenv(FlagsVariable)
	code := d.Main(strings.Fields(flags))
	if code != ExitOK {
		t.Errorf("%s=%q: exit code %d", FlagsVariable, flags, code)
	}
}

// test performs one run of Test. It clears ShrinkBudget after a failure, so that only the first one
// is shrunk.
func (d *Driver) test(t *testing.T, c harness.Config) {
	s, err := d.Run(t.Context(), c)
	if err == nil && s.Verdict == checker.FAIL {
		err = d.CheckReplay(t.Context(), s)
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Log(s)
	if s.Err() != nil {
		t.Error(s.Err())
	}
	if s.Verdict == checker.FAIL {
		d.ShrinkAndPrint(t.Context(), s)
		d.ShrinkBudget = 0
	}
}
