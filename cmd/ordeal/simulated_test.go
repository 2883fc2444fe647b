package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/testutil"
)

// TestSimulatedProcessesReplay runs the store's real processes in simulated time and replays the
// run. That compiles the whole store again; TestPlainTestFindsMissingSync is the short form.
func TestSimulatedProcessesReplay(t *testing.T) {
	testutil.OnlyLinux(t)
	t.Parallel()
	testutil.OnlyLong(t)
	run := func(args ...string) string {
		cmd := exec.Command(binary, args...)
		cmd.Dir = t.TempDir()
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s", out)
		return string(out)
	}
	dir := t.TempDir()
	plan := filepath.Join(t.TempDir(), "plan")
	const faults = "+0.1s split region(0)\n+0.3s for 0.3s kill leader(0)\nthen race seed(1)\n+0s transfer-leader region(0) to(0)\n"
	require.NoError(t, os.WriteFile(plan, []byte(faults), 0o644))
	first := run("test", "ordeal", "-simulated", "-duration=1s", "-schedule="+plan, "-out="+dir)
	require.Contains(t, first, "verdict: OK")
	again := run("replay", "-v", filepath.Join(dir, "register-1"))
	require.Contains(t, again, "the replay is identical to the recorded run")
	require.Contains(t, again, "pd1 ", "node logs must be shown")
	left, err := filepath.Glob(filepath.Join(dir, "*"))
	require.NoError(t, err)
	require.Equal(t, []string{filepath.Join(dir, "register-1")}, left)
}
