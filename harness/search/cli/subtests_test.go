package cli_test

import (
	"context"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/harness"
	"ordeal/harness/runs"
	"ordeal/harness/search"
	"ordeal/harness/search/cli"
)

// toyExecutor performs runs of the toy. Seed 13 never ends, and the seeds 21 to 29 lose data. No
// attempt to shrink seed 29 ends.
type toyExecutor struct{}

func (toyExecutor) Run(ctx context.Context, c runs.Config) (*runs.Summary, error) {
	if c.Seed == 13 || (c.Seed == 29 && c.HasGivenPlan()) {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	if c.Seed > 20 && c.Seed < 30 {
		c.Schedule, c.Duration = "+0.1s for 0.1s kill all\n", 300*time.Millisecond
	}
	return harness.Execute(harness.Config{Config: c, System: toy{}})
}

// TestToy only runs as a subprocess of the tests below.
func TestToy(t *testing.T) {
	flags, isSubprocess := os.LookupEnv("TOY_FLAGS")
	if !isSubprocess {
		t.Skip("only runs as a subprocess")
	}
	c := harness.Config{System: toy{}, Workload: "register,churn", Nemesis: "none", Duration: 100 * time.Millisecond}
	cmd := cli.New("toy", flag.NewFlagSet("toy", flag.ContinueOnError), c)
	cmd.Stdout, cmd.Console = t.Output(), search.NewConsole(t.Output())
	cmd.Executor, cmd.Workers = toyExecutor{}, 2
	cmd.SetDefault("seeds", 2)
	cmd.SetDefault("shrink", time.Duration(0))
	cmd.SetTestDefaults()
	require.NoError(t, cmd.Parse(strings.Fields(flags)))
	require.NoError(t, cmd.Open(t.Context()))
	require.NoError(t, cmd.RunSubtests(t.Context(), t, func(t *testing.T, _ *runs.Summary, finding string) {
		if finding != "" {
			t.Error(finding)
		}
	}))
}

// toyTest is the result of TestToy.
type toyTest struct {
	dir, output string
	passed      bool
}

// runToyTest performs TestToy with flags of the search, and of package testing without their prefix.
func runToyTest(t *testing.T, flags string, testFlags ...string) toyTest {
	cmd := exec.Command(os.Args[0], "-test.run=^TestToy$")
	for _, f := range testFlags {
		cmd.Args = append(cmd.Args, "-test."+f)
	}
	cmd.Dir = t.TempDir()
	cmd.Env = append(os.Environ(), "TOY_FLAGS="+flags)
	output, err := cmd.CombinedOutput()
	require.NotContains(t, string(output), "goroutine ")
	return toyTest{dir: cmd.Dir, output: string(output), passed: err == nil}
}

// subtests returns the sorted names of the subtests with a result, such as PASS.
func (r toyTest) subtests(result string) (names []string) {
	for _, match := range regexp.MustCompile(`--- `+result+`: TestToy/(\S+)`).FindAllStringSubmatch(r.output, -1) {
		names = append(names, match[1])
	}
	slices.Sort(names)
	return names
}

func TestFlagsOfGoTestSelectRuns(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ flags, testFlags, want string }{
		{want: "churn/seed=1 churn/seed=2 register/seed=1 register/seed=2"},
		{flags: "-workload=churn", want: "churn/seed=1 churn/seed=2"},
		{testFlags: "short", want: "register/seed=1"},
		{testFlags: "short count=2", want: "register/seed=1 register/seed=1"},
		{testFlags: "skip=TestToy/churn", want: "register/seed=1 register/seed=2"},
		{testFlags: "skip=TestToy//seed=1", want: "churn/seed=2 register/seed=2"},
		{testFlags: "run=TestToy/register/seed=9", want: "register/seed=9"},
		{flags: "-workload=register", testFlags: "run=TestToy/register/seed=2", want: "register/seed=2"},
		{flags: "-seed=5", testFlags: "run=TestToy/register/seed=2", want: "register/seed=2"},
		{testFlags: "run=^TestToy$/^counter$/^seed=18446744073709551615$", want: "counter/seed=18446744073709551615"},
		{testFlags: "run=TestToy/reg/seed=(2|70[89])$", want: "register/seed=2 register/seed=708 register/seed=709"},
		{testFlags: "run=TestToy/churn/seed=7|Toy/register/seed=8|Other//seed=9", want: "churn/seed=7 register/seed=8"},
		{testFlags: `run=TestToy/[c/]h/seed=\d+`, want: "churn/seed=1 churn/seed=2"},
	} {
		r := runToyTest(t, c.flags, append(strings.Fields(c.testFlags), "v")...)
		require.True(t, r.passed, "%+v\n%s", c, r.output)
		require.Equal(t, strings.Fields(c.want), r.subtests("PASS"), "%+v\n%s", c, r.output)
	}
}

func TestSelectionOfNothingFails(t *testing.T) {
	t.Parallel()
	for _, selection := range []string{"run=TestToy/regsiter", "run=TestToy/seed=1", "run=TestToy//seed=x", "skip=TestToy/."} {
		r := runToyTest(t, "", selection)
		require.False(t, r.passed, selection)
		require.Contains(t, r.output, "select no run; the subtests have names such as TestToy/register/seed=1", selection)
	}
}

func TestSearchStopsBeforeTimeout(t *testing.T) {
	t.Parallel()
	for flags, want := range map[string]string{
		"-seed=13 -seeds=2": "left out: register/seed=13, churn/seed=13, register/seed=14, churn/seed=14\n",
		"-seed=13 -for=1h":  "left out: the rest of -for",
	} {
		t.Run(flags, func(t *testing.T) {
			t.Parallel()
			r := runToyTest(t, flags, "timeout=2200ms", "v")
			require.False(t, r.passed)
			require.Empty(t, r.subtests("PASS"))
			require.Contains(t, r.output, "verdict: INCONCLUSIVE")
			require.Contains(t, r.output, "the search has stopped before -timeout=2.2s")
			require.Contains(t, r.output, want)
			require.FileExists(t, filepath.Join(r.dir, "out", "runs.html"))
		})
	}
}

func TestTimeoutDuringShrinkingLeavesOutNoRun(t *testing.T) {
	t.Parallel()
	r := runToyTest(t, "-workload=register -seed=29 -seeds=1 -shrink=1h", "timeout=6s")
	require.False(t, r.passed)
	require.Contains(t, r.output, "shrinking was cut short")
	require.NotContains(t, r.output, "the search has stopped")
}

func TestStepsOfAFindingArePrintedOnce(t *testing.T) {
	t.Parallel()
	r := runToyTest(t, "-workload=register -seed=21 -seeds=1")
	require.Len(t, regexp.MustCompile(`(?m)^ +1\b.* s `).FindAllString(r.output, -1), 1, r.output)
}

// outputOf returns the lines that -json attributes to a subtest.
func (r toyTest) outputOf(name string) (text string) {
	for section := range strings.SplitSeq(r.output, "\x16=== ") {
		if heading, lines, _ := strings.Cut(section, "\n"); strings.HasSuffix(heading, " TestToy/"+name) {
			text += lines
		}
	}
	return text
}

func TestSubtestHoldsItsOwnResult(t *testing.T) {
	t.Parallel()
	r := runToyTest(t, "-workload=register -seed=20 -seeds=3", "v=test2json")
	require.Equal(t, []string{"register/seed=21", "register/seed=22"}, r.subtests("FAIL"), r.output)
	for _, seed := range []string{"21", "22"} {
		text := r.outputOf("register/seed=" + seed)
		require.Contains(t, text, "detected by: linearizability")
		require.Contains(t, text, "replay: toy replay out/register-"+seed)
		require.Contains(t, text, "report: out/register-"+seed+"/report.html")
	}
	require.Contains(t, r.outputOf("register/seed=20"), "report: out/register-20/report.html")
	require.FileExists(t, filepath.Join(r.dir, "out/register-20/report.html"))
}

func TestFirstFailureEndsTheSearchOnRequest(t *testing.T) {
	t.Parallel()
	const flags = "-workload=register -seed=21 -seeds=9"
	for _, r := range []toyTest{runToyTest(t, flags, "v", "failfast"), runToyTest(t, flags+" -until-fail", "v")} {
		require.Len(t, r.subtests("FAIL"), 1, r.output)
		require.Empty(t, r.subtests("PASS"), "a canceled run has not passed")
	}
}

func TestKnownFailurePassesItsSubtest(t *testing.T) {
	t.Parallel()
	r := runToyTest(t, "-workload=register -seed=21 -seeds=1 -known=.")
	require.True(t, r.passed, r.output)
}
