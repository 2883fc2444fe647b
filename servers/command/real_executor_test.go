package command_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/harness/known"
	"ordeal/harness/runs"
	"ordeal/harness/search/cli"
)

// TestCrashOfHarnessAffectsOnlyItsRun crashes the process of the first run while its node and its
// network exist. The second run needs both anew.
func TestCrashOfHarnessAffectsOnlyItsRun(t *testing.T) {
	t.Parallel()
	mode := "crash-harness:" + filepath.Join(t.TempDir(), "crashed")
	code, text, out := runCommand(t, mode, "-seeds=2", "-nemesis=none", "-duration=200ms", "-rate=200")
	require.Equal(t, cli.ExitInconclusive, code, "%s", text)
	require.Contains(t, text, ": 1 OK, 1 INCONCLUSIVE\n")
	require.Contains(t, text, "this is a bug in Ordeal")

	dir := filepath.Join(out, "register-1")
	s, err := runs.ReadSummary(dir)
	require.NoError(t, err)
	require.Equal(t, known.KindInternal, s.Kind)
	require.Contains(t, s.Reasons[0], "panic: planted in a goroutine")
	crash, err := os.ReadFile(filepath.Join(dir, runs.CrashFile))
	require.NoError(t, err)
	require.Contains(t, string(crash), "process_test.go")
	files, err := os.ReadDir(out)
	require.NoError(t, err)
	var names []string
	for _, file := range files {
		names = append(names, file.Name())
	}
	require.Equal(t, []string{"register-1", "register-2", "runs.html"}, names, "the nodes' data is removed")
}
