package runs_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/harness/runs"
	"ordeal/harness/search"
)

// TestCoverageCountsRuns checks that tallies add up the runs that entered each block, and that the
// page lists exactly the rare blocks.
func TestCoverageCountsRuns(t *testing.T) {
	t.Parallel()
	run := func(rare int) *runs.Summary {
		return &runs.Summary{Coverage: runs.Coverage{Runs: 1, Blocks: []runs.Block{
			{File: "m/a/x.go", Range: "1.1,2.2", Source: "always()", Statements: 1, Runs: 1},
			{File: "m/a/x.go", Range: "3.1,4.2", Source: "rarely()", Statements: 1, Runs: rare},
			{File: "m/a/y.go", Range: "1.1,2.2", Source: "never()", Statements: 1},
		}}}
	}
	var first, second, all search.Tally
	first.Add(run(1))
	first.Add(&runs.Summary{}) // its worker crashed
	for range 100 {
		second.Add(run(0))
	}
	all.Merge(first)
	all.Merge(second)
	require.Equal(t, 1, first.Coverage.Blocks[0].Runs, "merging must not modify its argument")
	require.Equal(t, "66.6%", all.Coverage.Packages()[0].Percent())

	dir := t.TempDir()
	require.NoError(t, all.Coverage.Write(dir))
	profile, _ := os.ReadFile(filepath.Join(dir, runs.CoverageProfile))
	require.Equal(t, "mode: count\nm/a/x.go:1.1,2.2 1 101\nm/a/x.go:3.1,4.2 1 1\nm/a/y.go:1.1,2.2 1 0\n",
		string(profile))
	page, _ := os.ReadFile(filepath.Join(dir, runs.CoveragePage))
	require.Contains(t, string(page), "rarely()")
	require.Contains(t, string(page), "never()")
	require.NotContains(t, string(page), "always()")

	changed := run(0)
	changed.Coverage.Blocks[0].Source = "changed()"
	all.Add(changed)
	require.Equal(t, changed.Coverage, all.Coverage, "runs of other code must not be mixed")
}
