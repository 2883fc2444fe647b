package search_test

import (
	"context"
	"encoding/xml"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/harness/known"
	"ordeal/harness/runs"
	"ordeal/harness/search"
	"ordeal/harness/search/cli"
)

// knownExecutor fails every run. Seeds 1 to 3 have a failure named "old", seed 4 a documented one,
// and the others a new one that is followed by a known one.
var knownExecutor fakeExecutor = func(_ context.Context, c runs.Config, s *runs.Summary) error {
	s.Verdict = checker.FAIL
	s.Kind = "old"
	finding := func(name string, status known.Status) known.Failure {
		return known.Failure{Name: name, Status: status}
	}
	if c.Seed == 4 {
		s.Kind = "manual"
		s.Failures = []known.Failure{finding("manual", known.StatusDocumented)}
	} else if c.Seed > 4 {
		s.Kind = "new"
		s.Failures = []known.Failure{finding("new", known.StatusNew), finding("second", known.StatusKnown)}
		s.Failures[0].Suggested = []known.Rule{{Check: known.List{"new (P1)"}}}
	}
	return nil
}

// TestSearchPassesOverKnownFailures checks that -until-fail continues to the first new failure, and
// that each run is in exactly one row of the table.
func TestSearchPassesOverKnownFailures(t *testing.T) {
	t.Parallel()
	code, text, dir := knownExecutor.main(t, "-until-fail", "-known=^old$", "-known=other", "-shrink=0", "-keep=0")
	require.Equal(t, cli.ExitFail, code)
	require.Contains(t, text, `known failure: ^old$: 3 runs
known failure: other: never matched
 runs  verdict  status      example     finding
    1  FAIL     new         register-5  new
    3  FAIL     known       register-1  old
    1  FAIL     documented  register-4  manual
known, documented and fixed failures do not affect the verdict
verdict: FAIL

FAIL in register seed 5`)
	require.NotContains(t, text, "consequence", "related failures are left to -v")
	kept, err := filepath.Glob(filepath.Join(dir, "register-*"))
	require.NoError(t, err)
	require.Len(t, kept, 3, "the first run of each finding")

	_, text, _ = knownExecutor.main(t, "-seed=5", "-shrink=0", "-v")
	require.Contains(t, text, `may be a consequence of the earlier known failure "second"`)
	require.Contains(t, text, `-known='{check: new (P1)}'`)
}

func TestOnlyNewFailuresFailSearch(t *testing.T) {
	t.Parallel()
	for seeds, want := range map[int]struct{ code, failures, skipped int }{
		3: {code: cli.ExitOK, skipped: 1},
		4: {code: cli.ExitOK, skipped: 2},
		6: {code: cli.ExitFail, failures: 1, skipped: 2},
	} {
		file := filepath.Join(t.TempDir(), "junit.xml")
		code, text, _ := knownExecutor.main(t, "-known=old", "-shrink=0", fmt.Sprint("-seeds=", seeds), "-junit="+file)
		require.Equal(t, want.code, code, text)
		report, err := os.ReadFile(file)
		require.NoError(t, err)
		var j search.JUnit
		require.NoError(t, xml.Unmarshal(report, &j))
		require.Equal(t, want.failures, j.Failures)
		require.Equal(t, want.skipped, j.Skipped)
	}
	code, _, _ := knownExecutor.main(t, "-known=(")
	require.Equal(t, cli.ExitUsage, code)
}

func TestFindingsAreBounded(t *testing.T) {
	t.Parallel()
	var all search.Findings
	for i := range search.FindingsMax + 12 {
		all.Merge(search.Finding{
			Verdict: checker.FAIL,
			Name:    fmt.Sprint(i),
			Status:  known.StatusKnown,
			Runs:    1,
		})
	}
	require.Len(t, all, search.FindingsMax+1)
	require.Equal(t, 12, all[search.FindingsMax].Runs)
	require.Equal(t, checker.OK, all.Verdict())

	all.Add(&runs.Summary{Verdict: checker.FAIL, Kind: "stale read"})
	require.Equal(t, checker.FAIL, all.Verdict(), "a new failure does not join the known ones")
}
