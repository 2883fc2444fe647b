package search_test

import (
	"context"
	"errors"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/harness/runs"
	"ordeal/harness/search/cli"
)

// mainIn runs a program with one worker, and returns its exit code and all its output.
func (f fakeExecutor) mainIn(dir string, args ...string) (int, string) {
	d, out := newSearcher(harness.Config{Files: runs.Files{Out: dir}})
	d.Executor, d.Workers = f, 1
	return d.Main(args), out.String()
}

// requireVerdict checks the verdict of the run in a directory.
func requireVerdict(t *testing.T, want checker.Verdict, path ...string) {
	t.Helper()
	s, err := runs.ReadSummary(filepath.Join(path...))
	require.NoError(t, err)
	require.Equal(t, want, s.Verdict)
}

// during returns failingExecutor, which first calls f in the first run of a seed.
func during(seed uint64, f func()) fakeExecutor {
	return func(ctx context.Context, c runs.Config, s *runs.Summary) error {
		if c.Seed == seed && f != nil {
			f()
			f = nil
		}
		return failingExecutor(ctx, c, s)
	}
}

// TestConcurrentSearches starts a second search while the first has a failure and still continues.
func TestConcurrentSearches(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	var secondCode, replayCode int
	var second string
	code, _ := during(3, func() {
		secondCode, second = passingExecutor.mainIn(dir, "-seed=2", "-seeds=2")
		replayCode, _ = failingExecutor.mainIn(dir, "replay", filepath.Join(dir, "register-2"))
	}).mainIn(dir, "-seed=2", "-seeds=2", "-shrink=0")
	require.Equal(t, []int{cli.ExitFail, cli.ExitOK, cli.ExitFail}, []int{code, secondCode, replayCode})
	require.Contains(t, second, "so this one writes to "+filepath.Join(dir, "concurrent-2"))
	requireVerdict(t, checker.FAIL, dir, "register-2")
	requireVerdict(t, checker.OK, dir, "concurrent-2", "register-2")
	require.FileExists(t, filepath.Join(dir, "runs.html"))

	// A later search gets the directory, but keeps the failure and leaves no link to its old place.
	_, third := passingExecutor.mainIn(dir, "-seed=2")
	require.Contains(t, third, "an earlier failure was moved")
	requireVerdict(t, checker.FAIL, dir, "register-2-failed-1")
	require.NoFileExists(t, filepath.Join(dir, "runs.html"))
}

// TestReplayOwnsItsRun checks that neither a search nor another replay changes a run during its replay.
func TestReplayOwnsItsRun(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	run := filepath.Join(dir, "register-2")
	failingExecutor.mainIn(dir, "-seed=2", "-shrink=0")
	var replay, search string
	during(2, func() {
		_, replay = failingExecutor.mainIn(dir, "replay", run)
		_, search = passingExecutor.mainIn(dir, "-seed=2")
	}).mainIn(dir, "replay", run)
	require.Contains(t, replay, run+" is in use by another command")
	require.Contains(t, search, run+" is in use by another command")
	requireVerdict(t, checker.FAIL, run)
}

// TestFullDiskOfAnotherProcess checks errors of which only the text has arrived.
func TestFullDiskOfAnotherProcess(t *testing.T) {
	t.Parallel()
	for _, cause := range []error{
		errors.New("finish run: write n1.log: no space left on device\nmore output"),
		errors.New("write history.jsonl: disk quota exceeded"),
		errors.New("write n1.log: file too large"),
		runs.Usagef("mkdir out: no space left on device; choose another -out"),
	} {
		full := fakeExecutor(func(context.Context, runs.Config, *runs.Summary) error { return cause })
		code, text := full.mainIn(t.TempDir(), "-seeds=3")
		require.Equal(t, cli.ExitInconclusive, code)
		require.Contains(t, text, "the disk is full")
		require.NotContains(t, text, "bug in Ordeal")
	}
	injected := errors.Join(runs.ErrInternal, errors.New("panic: write wal: no space left on device"))
	require.False(t, runs.IsDiskFull(injected))
}
