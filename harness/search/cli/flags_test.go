package cli_test

import (
	"bytes"
	"context"
	"flag"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/harness/internal/toytest"
	"ordeal/harness/runs"
	"ordeal/harness/search"
	"ordeal/harness/search/cli"
	"ordeal/internal/phrase"
	"ordeal/workloads"
	"ordeal/world"
)

func TestUsageExitCodes(t *testing.T) {
	t.Parallel()
	for argument, want := range map[string]string{
		"-seeds=0":        "-seeds=0: want 1 or more, since there are no cases",
		"-workload=scan":  "workload scan needs a client that scans",
		"-schedule=/none": "open /none",
		"-duration=soon":  "-duration=soon: want a duration",
		"-repeat=2":       "use -seeds=2",
		"-again=2":        "unknown flag -again (valid: -base, -cases, -checks, -clients, ",
		"more":            `unexpected argument "more"`,
	} {
		code, text := runMain(harness.Config{System: toy{}}, "-out=", argument)
		require.Equal(t, cli.ExitUsage, code, "%s", argument)
		require.Contains(t, text, want)
	}
}

func TestSeveralWorkloads(t *testing.T) {
	t.Parallel()
	run := func(arguments ...string) string {
		_, text := runMain(harness.Config{System: toy{}, Duration: 100 * time.Millisecond}, arguments...)
		return text
	}
	out := run("-workload=all", "-nemesis=none", "-seeds=2", "-out=", "-v")
	for _, name := range []string{"register", "churn", "append", "set", "counter"} {
		require.Contains(t, out, name+" seed 1: OK")
		require.Contains(t, out, name+" seed 2: OK")
	}
	require.NotContains(t, out, "scan")
	require.Contains(t, run("-workload=register,nonsense"), `unknown workload "nonsense"`)
	require.Regexp(t, `\npartition +links are cut +store \(pd\)`, run("-nemesis=list"))
	list := run("-nemesis=list")
	require.Regexp(t, `^(.{0,100}\n)+$`, list, "the list must fit on one screen")
	require.LessOrEqual(t, strings.Count(list, "\n"), 24, list)
	require.Contains(t, run("-nemesis=list", "-v"), "partition/pd is not available here")
	require.Contains(t, run("-workload=all", "-nemesis=list"), "-workload does not apply")
}

// TestSeedsFromZero checks that -seed=0 is an ordinary seed, distinct from seed 1.
func TestSeedsFromZero(t *testing.T) {
	t.Parallel()
	_, text := runMain(harness.Config{System: toy{}}, "-out=", "-seed=0", "-seeds=2", "-duration=100ms",
		"-nemesis=none", "-v")
	require.Contains(t, text, "register seed 0: OK")
	require.Contains(t, text, "register seed 1: OK")
}

func TestFileInPlaceOfOutIsReportedBeforeTheBuild(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "out")
	require.NoError(t, os.WriteFile(file, nil, 0o644))
	for _, out := range []string{file, filepath.Join(file, "today")} {
		d, output := newSearcher(harness.Config{System: toy{}})
		d.Prepare = func(context.Context) error { panic("the build has begun") }
		require.Equal(t, cli.ExitUsage, d.Main([]string{"-out=" + out}))
		require.Contains(t, output.String(), "choose a directory with -out")
	}
}

type toy = toytest.System

// newSearcher returns a searcher whose output and status go to one buffer.
func newSearcher(c harness.Config) (*cli.Command, *bytes.Buffer) {
	d := cli.New("toy", flag.NewFlagSet("toy", flag.ContinueOnError), c)
	out := &bytes.Buffer{}
	d.Stdout = out
	d.Console = search.NewConsole(out)
	return d, out
}

// runMain returns the exit code and the output of a program that tests c.System.
func runMain(c harness.Config, args ...string) (int, string) {
	d, out := newSearcher(c)
	return d.Main(args), out.String()
}

func TestExitCodes(t *testing.T) {
	t.Parallel()
	for v, want := range map[checker.Verdict]int{
		checker.OK:           0,
		checker.FAIL:         1,
		checker.INCONCLUSIVE: 3,
	} {
		require.Equal(t, want, cli.ExitCode(v), v)
	}
}

func TestParseConsistency(t *testing.T) {
	t.Parallel()
	for list, want := range map[string][2]string{
		"":                   {"", ""},
		"linearizable":       {"linearizable", ""},
		"serializable":       {"", "serializable"},
		"serializable,stale": {"stale", "serializable"},
	} {
		reads, isolation, err := cli.ParseConsistency(list)
		require.NoError(t, err, list)
		require.Equal(t, want, [2]string{reads, isolation}, list)
	}
	for list, want := range map[string]string{"fresh": `unknown level "fresh"`, "stale,monotonic": "at most one"} {
		_, _, err := cli.ParseConsistency(list)
		require.ErrorContains(t, err, want)
	}
}

func TestSuggest(t *testing.T) {
	t.Parallel()
	valid := []string{"-nodes", "-read-mode", "-seed", "-seeds"}
	for name, want := range map[string]string{
		"-ndoes":  "(did you mean -nodes?)",
		"-read":   "(did you mean -read-mode?)",
		"-see":    "(did you mean -seed or -seeds?)",
		"-stores": "(valid: -nodes, -read-mode, -seed, -seeds)",
	} {
		require.Equal(t, want, phrase.Suggest(name, valid), name)
	}
}

// TestHelpOfProgram checks the three kinds of help of a program that is built on Main.
func TestHelpOfProgram(t *testing.T) {
	t.Parallel()
	help := func(args ...string) string {
		code, text := runMain(harness.Config{System: toy{}}, args...)
		require.Equal(t, cli.ExitOK, code, text)
		return text
	}
	require.Contains(t, help("-h"), "`toy help` describes all")
	require.NotContains(t, help("-h"), "-junit")
	require.Contains(t, help("help"), "-junit")
	require.NotContains(t, help("help"), "-repeat", "simulated runs are not repeated")
	require.Contains(t, help("replay", "-h"), "-shrink")
	require.NotContains(t, help("replay", "-h"), "-seed")
}

func TestInternalErrorIsUnknown(t *testing.T) {
	t.Parallel()
	require.Equal(t, cli.ExitInconclusive, cli.Report(search.NewConsole(io.Discard), runs.ErrInternal))
}

// swapless is a toy whose clients declare that they lack compare-and-swap.
type swapless struct{ toy }

func (s swapless) Client(p world.Proc, i int) workloads.KV { return swaplessClient{s.toy.Client(p, i)} }

type swaplessClient struct{ workloads.KV }

func (swaplessClient) Supports(method string) bool { return method != "CompareAndSwap" }

func TestAllOmitsUnsupportedWorkloads(t *testing.T) {
	t.Parallel()
	c := harness.Config{System: swapless{}}
	code, text := runMain(c, "-out=", "-workload=all", "-seeds=1", "-nemesis=none", "-duration=1s")
	require.Equal(t, cli.ExitOK, code, "%s", text)
	require.Contains(t, text, "2 runs in")

	code, text = runMain(c, "-out=", "-workload=set")
	require.Equal(t, cli.ExitUsage, code, "%s", text)
	require.Contains(t, text, "workload set needs a client with CompareAndSwap")
}
