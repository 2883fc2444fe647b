package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/harness"
	"ordeal/harness/search/cli"
	"ordeal/internal/testutil"
)

// TestIgnoredReadErrorIsFound checks that a server may exit after a failed file operation, but must not take
// a failed read for the end of a file.
func TestIgnoredReadErrorIsFound(t *testing.T) {
	testutil.OnlyLinux(t)
	testutil.OnlyLong(t)
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "racy")
	require.NoError(t, os.CopyFS(dir, os.DirFS("testdata/racy")))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "go.mod"), []byte("module racy\n\ngo 1.26\n"), 0o644))
	searchAfterEdit := func(old, replacement string, want int, flags ...string) string {
		t.Helper()
		file := filepath.Join(dir, "main.go")
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		require.Contains(t, string(text), old)
		require.NoError(t, os.WriteFile(file, []byte(strings.Replace(string(text), old, replacement, 1)), 0o644))
		args := []string{"test", "-simulated", "-nemesis=disk/file-error", "-workload=register", "-seed=1", "-shrink=0"}
		code, stdout, stderr := ordeal(t, dir, append(args, flags...)...)
		require.Equal(t, want, code, stdout+stderr)
		return stdout
	}

	require.Contains(t, searchAfterEdit("fixed = false", "fixed = true", cli.ExitOK, "-seeds=8", "-v"), "disk error")

	found := searchAfterEdit("check(readErr)", "_ = readErr", cli.ExitFail, "-seeds=30", "-until-fail")
	runDir := regexp.MustCompile(`(?m)^replay: .* (\S+)$`).FindStringSubmatch(found)[1]
	summary, err := os.ReadFile(filepath.Join(runDir, harness.SummaryFile))
	require.NoError(t, err)
	require.Regexp(t, "n1: EIO at the read of (snapshot|journal)", string(summary))
	_, stdout, _ := ordeal(t, dir, "replay", runDir)
	require.Contains(t, stdout, "the replay is identical")
}
