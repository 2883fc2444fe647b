package driver_test

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/checker/report"
	"ordeal/harness"
	"ordeal/harness/driver/cli"
)

// TestMainKeepsDirectories checks that Main keeps the directories of the first run and of all runs
// that are not OK, under Config.Out by default.
func TestMainKeepsDirectories(t *testing.T) {
	t.Parallel()
	for _, bad := range []bool{false, true} {
		out := t.TempDir()
		cfg := harness.Config{System: toy{AnyReads: bad}, Nemesis: "partition", Duration: time.Second, Out: out}
		code, _ := runMain(cfg, "-shrink=0", "-seeds=2", "-keep=1")
		dirs, err := filepath.Glob(filepath.Join(out, "register-*"))
		require.NoError(t, err)
		if bad {
			require.Equal(t, cli.ExitFail, code)
			require.Len(t, dirs, 2)
		} else {
			require.Equal(t, cli.ExitOK, code)
			require.Len(t, dirs, 1)
		}
	}
}

// TestRealTimeFailuresAreNotOverwritten checks that a failed run without a trace hash, which cannot
// be reproduced, is moved aside before its seed runs again. Its replay command must follow the
// move.
func TestRealTimeFailuresAreNotOverwritten(t *testing.T) {
	t.Parallel()
	out := t.TempDir()
	run := func(v checker.Verdict, traceHash string) string {
		d, text := newDriver(harness.Config{Out: out})
		d.ReplayCommand = func(dir string) string { return "replay " + dir }
		d.Executor = fakeExecutor(func(_ context.Context, c harness.Config, s *harness.Summary) error {
			s.Verdict = v
			s.TraceHash = traceHash
			return harness.ReplaceFile(filepath.Join(c.Out, harness.ReportDataFile), func(w io.Writer) error {
				return report.Encode(w, report.Data{Verdict: v, Replay: c.Replay})
			})
		})
		d.Main([]string{"-shrink=0"})
		return text.String()
	}
	require.NotContains(t, run(checker.FAIL, "c0ffee"), "moved")
	require.NotContains(t, run(checker.OK, ""), "moved", "a simulated failure can be reproduced")
	require.NotContains(t, run(checker.FAIL, ""), "moved", "the earlier run passed")
	for _, name := range []string{"register-1-failed-1", "register-1-failed-2"} {
		dir := filepath.Join(out, name)
		require.Contains(t, run(checker.FAIL, ""), "failed in real time, to "+dir)
		s, err := harness.ReadSummary(dir)
		require.NoError(t, err)
		require.Equal(t, "replay "+dir, s.Replay)
		page, err := os.ReadFile(filepath.Join(dir, harness.ReportFile))
		require.NoError(t, err)
		require.Contains(t, string(page), dir)
	}
}
