package driver_test

import (
	"context"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/harness/driver"
)

// TestSearchPassesOverKnownFailures checks that -until-fail continues to the first new failure.
// Seeds 1 to 3 fail as listed by -known, seed 4 as documented, and seed 5 in a new way.
func TestSearchPassesOverKnownFailures(t *testing.T) {
	t.Parallel()
	executor := fakeExecutor(func(_ context.Context, c harness.Config, s *harness.Summary) error {
		s.Verdict = checker.FAIL
		s.Kind = "old"
		if c.Seed == 4 {
			s.Kind = "manual"
			s.Known = harness.KnownDocumented
		} else if c.Seed > 4 {
			s.Kind = "new"
			s.Failures = []harness.FailureKind{
				{Name: "new", Suggested: []string{`^new \(P1\)$`}},
				{Name: "second", Known: harness.KnownListed, Link: "https://example.com/1"},
			}
		}
		return nil
	})
	code, text, dir := executor.main(t, "-until-fail", "-known=^old$", "-known=other", "-shrink=0", "-keep=0")
	require.Equal(t, driver.ExitFail, code)
	require.Contains(t, text, `known failure: ^old$: 3 runs
known failure: other: never matched
 runs  status      first run   failure
    1  new         register-5  new
    1  documented  register-4  manual
    3  listed      register-1  old
    1  listed      register-5  second
                               https://example.com/1
to pass over the first failure below: -known='^new \(P1\)$'
verdict: FAIL
FAIL 1× register seed 5`)
	kept, err := filepath.Glob(filepath.Join(dir, "*"))
	require.NoError(t, err)
	require.Len(t, kept, 3, "the first run of each failure")

	for args, want := range map[string]int{
		"-seeds=3": driver.ExitOK,
		"-seeds=4": driver.ExitFail,
		"-known=(": driver.ExitUsage,
	} {
		code, _, _ = executor.main(t, "-known=old", "-shrink=0", args)
		require.Equal(t, want, code, args)
	}
}
