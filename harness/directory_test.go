package harness_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/checker/report"
	"ordeal/harness"
	"ordeal/harness/runs"
)

// TestEarlierFailureIsKept checks that a failure and its case survive both a repetition and a fix.
func TestEarlierFailureIsKept(t *testing.T) {
	t.Parallel()
	out := filepath.Join(t.TempDir(), "run")
	cfg := harness.Config{
		System:   toy{AnyReads: true},
		Nemesis:  "partition",
		Duration: time.Second,
		Files:    runs.Files{Out: out, FailedOnly: true},
	}
	requireRun := func(want checker.Verdict) {
		r, err := harness.Run(cfg)
		require.NoError(t, err)
		require.Equal(t, want, r.Verdict)
	}
	requireRun(checker.FAIL)
	added := []string{runs.CaseFile, "notes.log"}
	for _, name := range added {
		require.NoError(t, os.WriteFile(filepath.Join(out, name), nil, 0o644))
	}

	requireRun(checker.FAIL)
	require.NoDirExists(t, out+"-failed-1", "the new run has repeated the failure")
	cfg.System = toy{}
	requireRun(checker.OK)
	require.NoDirExists(t, out)
	for _, name := range append(added, runs.SummaryFile, runs.ReportFile) {
		require.FileExists(t, filepath.Join(out+"-failed-1", name))
	}
}

func TestOnlyRunDirectoriesAreReplaced(t *testing.T) {
	t.Parallel()
	c := harness.Config{
		System:   toy{},
		Nemesis:  "none",
		Duration: 100 * time.Millisecond,
		Files:    runs.Files{Out: t.TempDir()},
	}
	run := func() error {
		_, err := harness.Run(c)
		return err
	}
	require.NoError(t, run(), "an empty directory")
	oldLog, oldLogs := filepath.Join(c.Out, "n7.log"), filepath.Join(c.Out, "n7"+runs.LogsSuffix)
	oldSmall := filepath.Join(c.Out, runs.ShrunkDir)
	userLog := filepath.Join(c.Out, "n8.log")
	require.NoError(t, errors.Join(os.WriteFile(oldLog, nil, 0o644), os.WriteFile(userLog, nil, 0o644)))
	require.NoError(t, errors.Join(os.Mkdir(oldLogs, 0o755), os.Mkdir(oldSmall, 0o755)))
	s, err := runs.ReadSummary(c.Out)
	require.NoError(t, err)
	s.Logs = []string{filepath.Base(oldLog), filepath.Base(oldLogs)}
	require.NoError(t, runs.WriteSummary(c.Out, s))
	c.FailedOnly = true
	for range 2 {
		require.NoError(t, run(), "the directory of an earlier run")
		left, err := filepath.Glob(filepath.Join(c.Out, "*"))
		require.NoError(t, err)
		require.Equal(t, []string{userLog}, left)
	}

	c.Out = t.TempDir()
	userFile := filepath.Join(c.Out, runs.ReportFile)
	require.NoError(t, os.WriteFile(userFile, []byte("user data"), 0o644))
	require.ErrorContains(t, run(), "refusing to replace")
	require.True(t, runs.IsUsage(run()))
	require.FileExists(t, userFile)
	c.Out = userFile
	require.True(t, runs.IsUsage(run()), "a file")
}

// TestCorruptRunDirectories checks that runs.ReadSummary reports an invalid summary or schedule as a
// one-line usage error.
func TestCorruptRunDirectories(t *testing.T) {
	t.Parallel()
	good := `{"verdict":"OK",` +
		`"config":{"workload":"scan","seed":7,"nemesis":"none","duration_ns":20000000000,"clients":8}}`
	for _, c := range []struct{ summary, schedule, want string }{
		{summary: good[:40], want: "is corrupt: unexpected end"},
		{summary: "", want: "is corrupt: unexpected end"},
		{summary: "hello", want: "is corrupt"},
		{summary: `{"verdict":"OK","flags":{}}`, want: "another version of Ordeal"},
		{summary: strings.Replace(good, "scan", "scam", 1), want: `unknown workload "scam"`},
		{summary: strings.Replace(good, "scan", "all", 1), want: `unknown workload "all"`},
		{summary: strings.Replace(good, "OK", "FINE", 1), want: `unknown verdict "FINE"`},
		{summary: strings.Replace(good, "20000000000", "-20", 1), want: "invalid duration -20ns"},
		{summary: good, schedule: "+1.000s for 1.000s kill all\n+2s dance\n", want: "schedule, line 2, column 5"},
	} {
		dir := t.TempDir()
		require.NoError(t, os.WriteFile(filepath.Join(dir, runs.SummaryFile), []byte(c.summary), 0o644))
		require.NoError(t, os.WriteFile(filepath.Join(dir, runs.ScheduleFile), []byte(c.schedule), 0o644))
		_, err := runs.ReadSummary(dir)
		require.ErrorContains(t, err, c.want)
		require.True(t, runs.IsUsage(err), c.want)
		require.NotContains(t, err.Error(), "\n")
	}
	for _, dir := range []string{t.TempDir(), "gone", "directory_test.go"} {
		_, err := runs.ReadSummary(dir)
		require.ErrorContains(t, err, "is not a run directory")
	}
}

func TestReportCountsSkippedFaults(t *testing.T) {
	t.Parallel()
	c := harness.Config{System: toy{}, Duration: time.Second, Clients: 1, Files: runs.Files{Out: t.TempDir()}}
	s, err := harness.Run(c.WithSchedule("+0.1s for 0.5s kill store(2)\n+0.2s for 0.1s pause store(2)"))
	require.NoError(t, err)
	require.Contains(t, s.String(), "1 of 1 faults took effect")
	page, err := os.ReadFile(filepath.Join(c.Out, runs.ReportFile))
	require.NoError(t, err)
	require.Contains(t, string(page), "1 of 1 (1 more skipped)")
}

func TestUpdateReport(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	_, err := harness.Run(harness.Config{
		System:   toy{AnyReads: true},
		Nemesis:  "partition",
		Duration: time.Second,
		Files:    runs.Files{Out: dir},
	})
	require.NoError(t, err)
	read := func() string {
		page, err := os.ReadFile(filepath.Join(dir, runs.ReportFile))
		require.NoError(t, err)
		return string(page)
	}
	original := read()
	require.NoError(t, runs.UpdateReport(dir, func(*report.Data) {}))
	require.Equal(t, original, read(), "the stored data is complete")

	require.NoError(t, runs.UpdateReport(dir, func(d *report.Data) { d.Divergence = "first update" }))
	require.NoError(t, runs.UpdateReport(dir, func(d *report.Data) { d.TraceHash = "second update" }))
	require.Contains(t, read(), "first update")
	require.Contains(t, read(), "second update")
}

func TestDeferredReportOfPassingRun(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	_, err := harness.Run(harness.Config{
		System:   toy{},
		Nemesis:  "none",
		Duration: time.Second,
		Files:    runs.Files{Out: dir, DeferReport: true},
	})
	require.NoError(t, err)
	require.NoFileExists(t, filepath.Join(dir, runs.ReportFile))
	require.NoError(t, runs.UpdateReport(dir, func(*report.Data) {}))
	require.FileExists(t, filepath.Join(dir, runs.ReportFile))
	require.NoFileExists(t, filepath.Join(dir, runs.ReportDataFile))
}
