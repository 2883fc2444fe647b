package cli_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/harness/known"
	"ordeal/harness/runs"
	"ordeal/harness/search/cli"
)

// TestLosesData fails on purpose and only runs as a subprocess of another test.
func TestLosesData(t *testing.T) {
	if os.Getenv("TOY_LOSES_DATA") == "" {
		t.Skip("only runs as a subprocess")
	}
	cli.Test(t, harness.Config{System: toy{}, Schedule: "+1s for 0.1s kill all\n"}, 2)
}

// TestTestShrinksFirstFailure runs a failing Go test in a subprocess, and checks that the printed
// replay command reproduces the shrunk run.
func TestTestShrinksFirstFailure(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	run := func(pattern, flags string) string {
		cmd := exec.Command(os.Args[0], "-test.v", "-test.run="+pattern)
		cmd.Dir = dir
		cmd.Env = append(os.Environ(), "TOY_LOSES_DATA=1", "ORDEAL_FLAGS="+flags)
		text, err := cmd.CombinedOutput()
		require.Error(t, err, "%s", text)
		return string(text)
	}
	text := run("^TestLosesData$", "-duration=3s -shrink=1m")
	t.Log(text)
	require.Equal(t, 1, strings.Count(text, "shrunk to"), "only the first failure is shrunk")
	_, text, _ = strings.Cut(text, "shrunk to")
	words := regexp.MustCompile(`replay: ORDEAL_FLAGS='(.*)' go test -run '(.*)'`).FindStringSubmatch(text)
	require.NotNil(t, words)
	small, err := os.ReadFile(filepath.Join(dir, "out/TestLosesData/register-1", runs.ShrunkDir,
		runs.SummaryFile))
	require.NoError(t, err)
	replayed := run(words[2], words[1]+" -v")
	require.Contains(t, string(small), regexp.MustCompile(`trace (\w+)`).FindStringSubmatch(replayed)[1])
	require.NoError(t, filepath.WalkDir(dir, func(path string, _ os.DirEntry, err error) error {
		require.NotEqual(t, ".go", filepath.Ext(path), "%s would become a part of go test ./...", path)
		return err
	}))

	require.Contains(t, run("^TestLosesData$", "-clients=many"), `-clients=many: want an integer`)
}

func TestKnownFailurePassesGoTest(t *testing.T) {
	t.Parallel()
	out := t.TempDir()
	cli.Test(t, harness.Config{
		System:    toy{AnyReads: true},
		Nemesis:   "partition",
		Duration:  time.Second,
		Observers: runs.Observers{Known: []known.Rule{{Pattern: "."}}},
		Files:     runs.Files{Out: out},
	}, 1)
	s, err := runs.ReadSummary(filepath.Join(out, t.Name(), "register-1"))
	require.NoError(t, err)
	require.Equal(t, checker.FAIL, s.Verdict)
}
