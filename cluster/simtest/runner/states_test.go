package runner

import (
	"bytes"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/cluster"
	"ordeal/internal/coverage"
)

// reached is so many runs that came to all states but one.
func reached(t *testing.T, runs int, but string) (results []Result) {
	t.Helper()
	for seed := range runs {
		r := result(t, uint64(seed), checker.OK)
		r.Summary.Reached = coverage.NewCounts(cluster.States())
		for _, s := range cluster.States() {
			if s.Name != but {
				r.Summary.Reached.Reached(s.Name)
			}
		}
		results = append(results, r)
	}
	return results
}

func TestUnreachedStatesArePrinted(t *testing.T) {
	t.Parallel()
	var out bytes.Buffer
	PrintStates(&out, reached(t, unreachedFrom, "merging"), false)
	require.Contains(t, out.String(), "declared ones were reached in 100 runs; -states lists them\n")
	require.Contains(t, out.String(), "NOT REACHED: none of 100 runs came to \"merging\": a PrepareMerge froze a region")
	require.Equal(t, 1, strings.Count(out.String(), "NOT REACHED"))

	out.Reset()
	PrintStates(&out, reached(t, unreachedFrom, ""), false)
	require.NotContains(t, out.String(), "NOT REACHED")

	out.Reset()
	PrintStates(&out, reached(t, unreachedFrom-1, "merging"), false)
	require.NotContains(t, out.String(), "NOT REACHED", "too few runs to say so")
}

func TestStatesAreListedRarestFirst(t *testing.T) {
	t.Parallel()
	var out bytes.Buffer
	PrintStates(&out, reached(t, 3, "split"), true)
	lines := strings.Split(out.String(), "\n")
	require.Regexp(t, `^│ split +│ +0 │ +0 │ a region was split`, lines[3])
	require.Regexp(t, `^│ merging +│ +3 │ +3 │`, lines[4])
	out.Reset()
	PrintStates(&out, []Result{result(t, 1, checker.FAIL)}, true)
	require.Empty(t, out.String(), "a run that died tells nothing")
}
