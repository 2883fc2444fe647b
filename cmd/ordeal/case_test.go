package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/harness"
	"ordeal/harness/search"
	"ordeal/harness/search/cli"
	"ordeal/internal/testutil"
)

// TestRaceIsFoundOnOtherBuilds follows a race of a simulated server from its first failure to a regression
// test. The run is not shrunk, so its case is made on the kept build.
func TestRaceIsFoundOnOtherBuilds(t *testing.T) {
	testutil.OnlyLinux(t)
	t.Parallel()
	testutil.OnlyLong(t)
	dir := filepath.Join(t.TempDir(), "racy")
	require.NoError(t, os.CopyFS(dir, os.DirFS("testdata/racy")))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "go.mod"), []byte("module racy\n\ngo 1.26\n"), 0o644))
	edit := func(name, old, replacement string) {
		file := filepath.Join(dir, name)
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		require.Contains(t, string(text), old)
		require.NoError(t, os.WriteFile(file, []byte(strings.Replace(string(text), old, replacement, 1)), 0o644))
	}
	run := func(want int, args ...string) string {
		t.Helper()
		code, stdout, stderr := ordeal(t, dir, args...)
		require.Equal(t, want, code, stdout+stderr)
		return stdout
	}

	found := run(cli.ExitFail, "test", "-nemesis=kill", "-duration=10s", "-until-fail", "-shrink=0")
	runDir := regexp.MustCompile(`(?m)^replay: .* (\S+)$`).FindStringSubmatch(found)[1]
	edit("main.go", "fixed = false", "fixed = true")
	edit("main.go", "os.Args[1]", "os.Args[2]")
	edit("ordeal.yaml", "$BIN ", "$BIN serve ") // the kept executable starts only with the earlier file
	require.Contains(t, run(cli.ExitOK, "replay", runDir), "fixed: ")

	require.NoError(t, os.MkdirAll(filepath.Join(dir, search.CasesDir), 0o755))
	regression := filepath.Join(dir, search.CasesDir, "lost-write.yaml")
	require.NoError(t, os.Link(filepath.Join(runDir, harness.CaseFile), regression))
	edit("main.go", "fixed = true", "fixed = false")
	edit("main.go", "verbose = false", "verbose = true")
	require.Contains(t, run(cli.ExitFail, "replay", regression), "still fails: ")
	require.Contains(t, run(cli.ExitFail, "test", "-seeds=0", "-shrink=0"), "lost-write.yaml: still fails")
}
