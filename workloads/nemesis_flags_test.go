package workloads_test

import (
	"flag"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/cluster/simtest/runner"
)

// goTest executes this package's tests in another process.
func goTest(args string) (output string, err error) {
	text, err := exec.Command(os.Args[0], strings.Fields(args)...).CombinedOutput()
	return string(text), err
}

func TestGoTestHasTheFlagsAndWorkloadsOfOrdealRun(t *testing.T) {
	t.Parallel()
	cmd := runner.NewCommand(flag.NewFlagSet("", flag.ContinueOnError))
	cmd.FlagSet.VisitAll(func(f *flag.Flag) {
		if f.Name != "v" && f.Name != "json" && f.Name != "cover" { // go test has its own
			require.NotNil(t, flag.Lookup(f.Name), f.Name)
		}
	})

	// The search has no time for any run, so it names all of them.
	output, err := goTest("-test.timeout=2s -seeds=1 -shrink=0 -known=nothing -cases= -out=" + t.TempDir())
	require.Error(t, err)
	for _, workload := range cmd.Workloads() {
		require.Contains(t, output, " "+workload+"/seed=1")
	}
}

func TestFlagsWithoutARunDoNotPass(t *testing.T) {
	t.Parallel()
	for args, want := range map[string]string{
		"-nemesis=all -test.run=TestNemsis":    "no test has used -nemesis=all; select TestNemesis",
		"-nemesis=all -test.skip=TestNemesis":  "no test has used -nemesis=all",
		"-bug=list":                            "stale-read",
		"-dry-run -workload=register -seeds=1": "register seed 1: ",
	} {
		output, err := goTest(args)
		require.Error(t, err, args)
		require.Contains(t, output, want, args)
	}

	output, err := goTest("-nemesis=all -test.list=TestNemesis")
	require.NoError(t, err)
	require.Equal(t, "TestNemesis\n", output)
}
