package main

import (
	"bytes"
	"io"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/checker/report"
	"ordeal/harness/runs"
	"ordeal/harness/search/cli"
)

// TestStoredResults uses the cases, the runs and the nightly states that earlier builds have written.
// testdata/results/make.sh makes the fixtures.
func TestStoredResults(t *testing.T) {
	t.Parallel()
	for _, version := range []string{"v1", "v4", "v6", "v6-state10"} {
		t.Run(version, func(t *testing.T) {
			t.Parallel()
			checkStoredResults(t, "testdata/results/"+version+".tar.gz")
		})
	}
}

func checkStoredResults(t *testing.T, archive string) {
	const failed = "nightly/shard-0/runs/register-1-ack-before-sync"
	dir := t.TempDir()
	out, err := exec.Command("tar", "-xzf", archive, "-C", dir).CombinedOutput()
	require.NoError(t, err, "%s", out)
	run := func(want int, args ...string) string {
		code, stdout, stderr := ordeal(t, dir, args...)
		require.Equal(t, want, code, stdout+stderr)
		return stdout + stderr
	}

	data, err := runs.ReadReportData(filepath.Join(dir, failed))
	require.NoError(t, err)
	require.Equal(t, checker.FAIL, data.Verdict)
	require.Equal(t, runs.CaseFile, data.Case.File)
	require.NotEmpty(t, data.Leaders)
	require.Contains(t, data.Facts[0].Text, "-bug=ack-before-sync")
	require.NoError(t, report.Write(io.Discard, data))
	require.NoError(t, report.Encode(new(bytes.Buffer), data))

	histories, _ := filepath.Glob(filepath.Join(dir, "passed/register-1", runs.HistoryFile+"*"))
	require.Len(t, histories, 1)
	run(cli.ExitOK, "check", histories[0])

	require.Contains(t, run(cli.ExitFail, "replay", failed+"/case.yaml", "-bug=ack-before-sync"), "still fails")
	require.Contains(t, run(cli.ExitFail, "nightly", "-merge", "-out=nightly"), "nightly run 1: 1 run")
	text := run(cli.ExitFail, "nightly", "-workload=register", "-nemesis=kill", "-duration=2s", "-clients=2",
		"-rate=20", "-seeds=1", "-bug=ack-before-sync", "-out=nightly")
	require.Regexp(t, `(?s)nightly run 2: .*seen before`, text)
	require.NotContains(t, text, "cannot")
}
