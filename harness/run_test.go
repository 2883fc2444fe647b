package harness_test

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/harness/internal/toytest"
	"ordeal/harness/runs"
)

type toy = toytest.System

func TestToy(t *testing.T) {
	t.Parallel()
	const d = 3 * time.Second
	out := filepath.Join(t.TempDir(), "run")
	r, err := harness.Run(harness.Config{
		System:   toy{AnyReads: true},
		Nemesis:  "partition",
		Duration: d,
		Files:    runs.Files{Out: out},
	})
	require.NoError(t, err)
	require.Equal(t, checker.FAIL, r.Verdict, "%v", r.Reasons)
	t.Log(r.Err(), r.Ops, r.TraceHash)
	for _, f := range []string{runs.SummaryFile, runs.ReportFile, runs.HistoryFile, runs.ScheduleFile} {
		require.FileExists(t, filepath.Join(out, f))
	}
	good, err := harness.Run(harness.Config{System: toy{}, Nemesis: "partition", Duration: d})
	require.NoError(t, err)
	require.NoError(t, good.Err())
	t.Log(good.Ops, good.TraceHash, good.Unavailable)
}
