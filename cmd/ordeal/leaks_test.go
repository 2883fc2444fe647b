package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/harness"
	"ordeal/harness/search/cli"
	"ordeal/internal/testutil"
)

// TestLeaksAreReported checks that leaks are reported, and that pools and sessions with a timeout are not.
func TestLeaksAreReported(t *testing.T) {
	testutil.OnlyLinux(t)
	testutil.OnlyLong(t)
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "leaky")
	require.NoError(t, os.CopyFS(dir, os.DirFS("testdata/leaky")))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "go.mod"), []byte("module leaky\n\ngo 1.26\n"), 0o644))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "plan"), []byte("then client-rounds seed(1)\n"), 0o644))
	for keeps, want := range map[string]string{
		"goroutine":  "the goroutines started by main.keep of n1 grew",
		"descriptor": "the descriptors of n1 grew",
		"most":       "the goroutines started by main.keep of n1 grew",
		"timer":      "keep growing even without clients",
		"session":    "",
		"worker":     "",
	} {
		out := t.TempDir()
		code, stdout, stderr := ordeal(t, dir, "test", "-simulated", "-schedule=plan", "-workload=register",
			"-duration=1s", "-seeds=1", "-shrink=0", "-set=keeps="+keeps, "-out="+out)
		if want == "" {
			require.Equal(t, cli.ExitOK, code, stdout+stderr)
		} else {
			require.Equal(t, cli.ExitFail, code, stdout+stderr)
			require.Contains(t, stdout, want)
			s, err := harness.ReadSummary(filepath.Join(out, "register-1"))
			require.NoError(t, err)
			require.Equal(t, "resource leak", s.Kind)
			_, stdout, _ = ordeal(t, dir, "replay", filepath.Join(out, "register-1"))
			require.Contains(t, stdout, "the replay is identical", "the counts must be deterministic")
		}
	}
}
