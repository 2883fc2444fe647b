package search

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/harness/runs"
)

func TestSearchWithoutChangeOfLeaderWarns(t *testing.T) {
	t.Parallel()
	const warning = "warning: no run saw a change of leader, so failover was not tested"
	describe := func(counts ...*int) []string {
		var tally Tally
		for _, n := range counts {
			tally.Add(&runs.Summary{
				Workload:  "register",
				Verdict:   checker.OK,
				UnderLoad: runs.UnderLoad{LeaderChanges: n},
			})
		}
		return new(Searcher).printer().Describe(&tally)
	}
	require.Contains(t, describe(new(0), nil), warning)
	require.NotContains(t, describe(new(1), new(0)), warning)
	require.NotContains(t, describe(nil, nil), warning)
}
