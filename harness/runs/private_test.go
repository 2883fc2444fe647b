package runs

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestOldSummaryIsSplit checks that a summary from before PrivateFile loads, and that rewriting it moves
// its private parts without losing them.
func TestOldSummaryIsSplit(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	const old = `{"verdict": "FAIL", "build": {"files": [{"path": "a", "hash": "1"}], "setup": {"FileText":"fish"}},
		"config": {"workload": "register", "nemesis": "all", "duration_ns": 1, "options": {"args": "-a=fish"}}}`
	require.NoError(t, os.WriteFile(filepath.Join(dir, SummaryFile), []byte(old), 0o644))
	for range 2 {
		s, err := ReadSummary(dir)
		require.NoError(t, err)
		require.JSONEq(t, `{"FileText":"fish"}`, string(s.Build.Setup))
		require.Equal(t, "-a=fish", s.Config.Options["args"])
		require.NoError(t, WriteSummary(dir, s))
	}
	posted, err := os.ReadFile(filepath.Join(dir, SummaryFile))
	require.NoError(t, err)
	require.NotContains(t, string(posted), "fish")

	require.NoError(t, os.WriteFile(filepath.Join(dir, PrivateFile), []byte(`{"version": 2}`), 0o600))
	_, err = ReadSummary(dir)
	require.ErrorContains(t, err, "unsupported version 2")
}
