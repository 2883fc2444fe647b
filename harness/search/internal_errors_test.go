package search_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/harness/known"
	"ordeal/harness/runs"
	"ordeal/harness/search/cli"
)

// TestInternalErrorDoesNotEndSearch plants an error in the second of three runs.
func TestInternalErrorDoesNotEndSearch(t *testing.T) {
	t.Parallel()
	for name, plant := range map[string]func() error{
		"panic":   func() error { panic("planted") },
		"error":   func() error { return errors.New("finish run: planted") },
		"aborted": func() error { return runs.Usagef("%w: planted", runs.ErrInternal) },
	} {
		code, text, dir := fakeExecutor(func(_ context.Context, c runs.Config, _ *runs.Summary) error {
			if c.Seed == 2 {
				return plant()
			}
			return nil
		}).main(t, "-seeds=3", "-keep=0", "-until-fail")
		require.Equal(t, cli.ExitInconclusive, code, name)
		require.Contains(t, text, "3 runs in 0s: 2 OK, 1 INCONCLUSIVE\n", name)
		require.Contains(t, text, "this is a bug in Ordeal", name)
		require.Contains(t, text, "stacks: out/register-2/crash.txt\n", name)

		s, err := runs.ReadSummary(filepath.Join(dir, "register-2"))
		require.NoError(t, err, name)
		require.Equal(t, known.KindInternal, s.Kind, name)
		require.Contains(t, s.Reasons, runs.InternalAdvice, name)
		crash, err := os.ReadFile(filepath.Join(s.RunDir, runs.CrashFile))
		require.NoError(t, err, name)
		require.Contains(t, string(crash), "planted", name)
	}
}

// brokenStop is a correct system whose Stop makes the end of a run fail.
type brokenStop struct{ toy }

func (brokenStop) Stop() error { return errors.New("planted") }

func TestErrorAtEndOfRunInThisProcess(t *testing.T) {
	t.Parallel()
	c := harness.Config{
		System:   brokenStop{},
		Nemesis:  "none",
		Duration: 100 * time.Millisecond,
		Files:    runs.Files{Out: t.TempDir()},
	}
	code, text := runMain(c, "-seeds=2")
	require.Equal(t, cli.ExitInconclusive, code)
	require.Contains(t, text,
		"INCONCLUSIVE in register seed 1 and 1 more run:\n  internal error in the harness: finish run: planted")
}

func TestConsecutiveInternalErrorsEndSearch(t *testing.T) {
	t.Parallel()
	code, text, _ := fakeExecutor(func(_ context.Context, c runs.Config, _ *runs.Summary) error {
		if c.Seed == 20 {
			return nil
		}
		return fmt.Errorf("planted in seed %d", c.Seed)
	}).main(t, "-until-fail")
	require.Equal(t, cli.ExitInconclusive, code)
	require.Contains(t, text, "45 runs in 0s: 1 OK, 44 INCONCLUSIVE\n")
}

func TestUsageErrorEndsSearch(t *testing.T) {
	t.Parallel()
	count := 0
	code, _, _ := fakeExecutor(func(context.Context, runs.Config, *runs.Summary) error {
		count++
		return runs.Usagef("planted")
	}).main(t, "-seeds=3")
	require.Equal(t, cli.ExitUsage, code)
	require.Equal(t, 1, count)
}

// TestPanicsAroundRunsKeepVerdict plants panics in the traits and in the shrinker.
func TestPanicsAroundRunsKeepVerdict(t *testing.T) {
	t.Parallel()
	d, out := newSearcher(harness.Config{Files: runs.Files{Out: t.TempDir()}})
	d.Workers = 2
	d.Executor = fakeExecutor(func(_ context.Context, c runs.Config, s *runs.Summary) error {
		if c.Seed == 5 {
			s.Verdict = checker.FAIL
		}
		return nil
	})
	d.Passes = []runs.ShrinkPass{{Parts: func(runs.Config) int { panic("planted in a pass") }}}
	require.Equal(t, cli.ExitFail, d.Main([]string{"-until-fail"}), out)
	require.Contains(t, out.String(), "shrinking failed: internal error in the harness: panic: planted in a pass")
}
