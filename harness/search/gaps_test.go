package search_test

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/harness/known"
	"ordeal/harness/runs"
	"ordeal/harness/search/cli"
)

// TestGapsOfASearch has gaps that keep no single run from being OK or known.
func TestGapsOfASearch(t *testing.T) {
	t.Parallel()
	for want, change := range map[string]func(*runs.Summary){
		"clock is not available here, so remove it": func(s *runs.Summary) {
			s.Unavailable = []string{"clock is not available here"}
		},
		"(-without=disk accepts that): no disks": func(s *runs.Summary) {
			s.Verdict, s.Failures = checker.FAIL, known.Failures{{Name: "bug", Status: known.StatusKnown}}
			s.Gaps = []runs.Gap{{Name: runs.GapDisk, Reason: "no disks"}}
		},
	} {
		executor := fakeExecutor(func(_ context.Context, _ runs.Config, s *runs.Summary) error {
			change(s)
			return nil
		})
		file := filepath.Join(t.TempDir(), "junit.xml")
		code, text, _ := executor.main(t, "-nemesis=kill,clock", "-junit="+file)
		require.Equal(t, cli.ExitInconclusive, code, text)
		require.Contains(t, text, want)
		junit, err := os.ReadFile(file)
		require.NoError(t, err)
		require.Regexp(t, `<error message="not everything could be tested`, string(junit))
	}
}

func TestNoStaleJUnitFile(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "junit.xml")
	requireError := func(want string) {
		junit, err := os.ReadFile(file)
		require.NoError(t, err)
		require.Regexp(t, `<error message="[^"]*`+want, string(junit))
	}
	code, _, _ := passingExecutor.main(t, "-junit="+file)
	require.Equal(t, cli.ExitOK, code)
	cli.ResetJUnit([]string{"-unknown", "--junit", file})
	requireError("has not finished")
	code, _, _ = passingExecutor.main(t, "-junit="+file, "-json", "-v")
	require.Equal(t, cli.ExitUsage, code)
	requireError("with -json")
}

func TestMessagesAreNoCommands(t *testing.T) {
	t.Parallel()
	executor := fakeExecutor(func(_ context.Context, _ runs.Config, s *runs.Summary) error {
		s.Verdict, s.Kind, s.Headline = checker.FAIL, "panic \x1b[2J ##[group]", "::error::\x1b[2J ##[warning]"
		return nil
	})
	for _, flag := range []string{"-v", "-json"} {
		_, text, _ := executor.main(t, "-shrink=0", flag)
		require.Contains(t, text, "warning]")
		require.NotRegexp(t, `(?m)\x1b|##\[|^\s*::error::`, text)
	}
}

func TestOnlyASearchOfWeakRunsIsInconclusive(t *testing.T) {
	t.Parallel()
	for strongSeed, want := range map[uint64]int{0: cli.ExitInconclusive, 2: cli.ExitOK} {
		executor := fakeExecutor(func(_ context.Context, c runs.Config, s *runs.Summary) error {
			if c.Seed != strongSeed {
				s.Warnings = []string{runs.WeakRun + known.KindNoFaults}
			}
			return nil
		})
		code, text, _ := executor.main(t, "-seeds=5")
		require.Equal(t, want, code, text)
		require.Equal(t, want != cli.ExitOK, strings.Contains(text, "in every run, no fault took effect"), text)
	}
}
