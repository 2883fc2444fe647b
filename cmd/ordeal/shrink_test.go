//go:build slow || long

package main

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/harness/runs"
	"ordeal/harness/search/cli"
)

// TestShrunkRunLeavesNoGoFile runs the README's failing command. It checks that the printed
// commands reproduce the failure, and that the output contains no Go file, which `go test ./...`
// would pick up.
func TestShrunkRunLeavesNoGoFile(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	code, out, stderr := ordeal(t, dir,
		"run", "-bug=stale-read", "-workload=register", "-until-fail", "-seeds=1", "-shrink=1s")
	require.Equal(t, cli.ExitFail, code, "%s%s", out, stderr)
	require.Contains(t, out, "\nFAIL in register seed 1:\n")
	require.NotContains(t, out, "go test")

	replays := regexp.MustCompile(`(?m)^replay: .* replay (\S+)$`).FindAllStringSubmatch(out, -1)
	require.Len(t, replays, 1, out)
	small := replays[0][1]
	require.Equal(t, runs.ShrunkDir, filepath.Base(small))
	require.True(t, requireFirstScreen(t, small))
	require.True(t, requireFirstScreen(t, filepath.Dir(small)))
	code, out, stderr = ordeal(t, dir, "replay", small)
	require.Equal(t, cli.ExitFail, code, "%s%s", out, stderr)
	require.Contains(t, out, "the traces agree")

	require.NoError(t, fs.WalkDir(os.DirFS(dir), ".", func(path string, _ fs.DirEntry, err error) error {
		require.NotEqual(t, ".go", filepath.Ext(path), path)
		return err
	}))
}
