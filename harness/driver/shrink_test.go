package driver_test

import (
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/harness/driver"
	"ordeal/harness/driver/cli"
)

// TestShrink shrinks a stale read, which needs no fault, and a data loss, which needs a crash.
func TestShrink(t *testing.T) {
	t.Parallel()
	for name, large := range map[string]harness.Config{
		// An early partition might cause the first stale read, whose few calls would then need it.
		"stale reads": {
			System:   toy{AnyReads: true},
			Schedule: "+2.5s for 0.01s partition isolate(store(2))",
			Duration: 3 * time.Second,
		},
		"data loss": {System: toy{}, Nemesis: "kill", Duration: 3 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			large.Out = filepath.Join(t.TempDir(), "run")
			r, err := harness.Run(large)
			require.NoError(t, err)
			require.Equal(t, checker.FAIL, r.Verdict)

			found, err := new(driver.Driver).Shrink(t.Context(), r, time.Minute)
			require.NoError(t, err)
			t.Logf("%v\n%v\n%v", r, found, found.Err())
			require.Equal(t, checker.FAIL, found.Verdict)
			require.Equal(t, large.Nemesis == "kill", len(found.Faults) > 0, "only the data loss requires a fault")
			require.LessOrEqual(t, len(found.Faults), 3)
			require.Less(t, found.Ops.All(), 10)
			require.Equal(t, r.MainFailure().Symptom, found.MainFailure().Symptom)
			issue, err := os.ReadFile(filepath.Join(large.Out, harness.IssueFile))
			require.NoError(t, err)
			require.Contains(t, string(issue), "Shrinking removed all that it could")
			for _, f := range []string{harness.SummaryFile, harness.ReportFile, harness.ScheduleFile} {
				require.FileExists(t, filepath.Join(large.Out, harness.ShrunkDir, f))
			}
			page, err := os.ReadFile(filepath.Join(large.Out, harness.ReportFile))
			require.NoError(t, err)
			require.Contains(t, string(page), `Shrunk run: <a href="shrunk/report.html">`)
			again, err := harness.Run(found.Config)
			require.NoError(t, err)
			require.Equal(t, found.TraceHash, again.TraceHash)
		})
	}
}

func TestShrinkRequiresFailure(t *testing.T) {
	t.Parallel()
	fine := &harness.Summary{Verdict: checker.OK}
	_, err := new(driver.Driver).Shrink(t.Context(), fine, time.Second)
	require.EqualError(t, err, "only failed runs can be shrunk, but the verdict was OK")
}

// statefulSystem keeps state across runs: it fails in its first two runs and never again.
type statefulSystem struct {
	toy
	runs *int
}

func (s statefulSystem) Start(testbed *harness.Testbed) error {
	*s.runs++
	if *s.runs > 2 {
		return s.toy.Start(testbed)
	}
	panic(io.ErrUnexpectedEOF)
}

func TestShrinkReportsNondeterminism(t *testing.T) {
	t.Parallel()
	cfg := harness.Config{System: statefulSystem{runs: new(int)}, Nemesis: "none", Duration: time.Second}
	r, err := harness.Run(cfg)
	require.NoError(t, err)
	_, err = new(driver.Driver).Shrink(t.Context(), r, time.Second)
	require.ErrorContains(t, err, "a smaller run failed, but its verdict was OK when repeated")
}

var (
	traceHashPattern = regexp.MustCompile(`trace (\w+)`)
	replayPattern    = regexp.MustCompile(`replay: (.*)`)
)

// TestMainShrinksFirstFailure checks that the printed command replays the shrunk run
// exactly.
func TestMainShrinksFirstFailure(t *testing.T) {
	t.Parallel()
	run := func(arguments ...string) string {
		code, text := runMain(harness.Config{System: toy{}, Nemesis: "kill"}, arguments...)
		require.Equal(t, cli.ExitFail, code, text)
		return text
	}
	out := t.TempDir()
	text := run("-out="+out, "-seeds=2", "-duration=3s", "-shrink=1m")
	t.Log(text)
	require.Regexp(t, `shrunk to \d operations of [12] clients? and 1 fault in \d+ms, `+
		`from \d+ operations of 5 clients and \d+ faults in 3s`, text)
	require.Equal(t, 1, strings.Count(text, "shrunk to"), "only the first failure is shrunk")
	small, err := os.ReadFile(filepath.Join(out, "register-1", harness.ShrunkDir, harness.SummaryFile))
	require.NoError(t, err)

	commands := replayPattern.FindAllStringSubmatch(text, -1)
	require.Len(t, commands, 1)
	replayed := run(append(strings.Fields(commands[0][1])[1:], "-v")...)
	require.Contains(t, string(small), traceHashPattern.FindStringSubmatch(replayed)[1])
	require.NotContains(t, replayed, "shrunk to")
}

func TestShrinkReportsTimeout(t *testing.T) {
	t.Parallel()
	code, text := runMain(harness.Config{System: toy{}, Nemesis: "kill"},
		"-out="+t.TempDir(), "-seeds=1", "-duration=3s", "-shrink=1ns")
	require.Equal(t, cli.ExitFail, code, text)
	require.Regexp(t, `shrinking ran out of time after \d+ attempt`, text)
}
