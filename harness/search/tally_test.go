package search

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/checker/availability"
	"ordeal/harness/runs"
)

// TestRareOutagesAreLeftToVerbose checks that one such run among many needs -v, and that any other
// warning does not.
func TestRareOutagesAreLeftToVerbose(t *testing.T) {
	t.Parallel()
	var d Searcher
	var tally Tally
	printed := func() string { return strings.Join(d.printer().Describe(&tally), "\n") }
	tally.Add(&runs.Summary{Verdict: checker.OK, Warnings: []string{availability.MostFailed + ": 3 of 4", "another"}})
	for range outageOdds {
		require.Contains(t, printed(), availability.MostFailed)
		tally.Add(&runs.Summary{Verdict: checker.OK})
	}
	require.NotContains(t, printed(), availability.MostFailed)
	require.Contains(t, printed(), "another")

	d.Verbose = true
	require.Contains(t, printed(), availability.MostFailed)
}

func TestWorkloadWithoutClientsCountsNoOperations(t *testing.T) {
	t.Parallel()
	var d Searcher
	for workload, want := range map[string]bool{"pd": false, "register": true} {
		var tally Tally
		tally.Add(&runs.Summary{Verdict: checker.OK, Workload: workload})
		printed := strings.Join(d.printer().Describe(&tally), "\n")
		require.Equal(t, want, strings.Contains(printed, "operations: 0 ok"), workload)
	}
}

func TestEndingFitsATerminal(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	d := Searcher{Stdout: &out}
	long := strings.Repeat("word ", 1000)
	d.printer().printVerdict(checker.FAIL)
	d.printer().printEnding(Finding{Verdict: checker.FAIL, Example: Example{Reason: long, Context: []string{long}, Dir: t.TempDir()}})
	annotations := strings.Count(out.String(), "::error") // GitHub Actions hides these lines
	require.Equal(t, 25, strings.Count(out.String(), "\n")-annotations)
	require.Contains(t, out.String(), "-v prints")
}

func TestLastStepIsNeverCut(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	f := Finding{Verdict: checker.FAIL, Example: Example{Context: []string{"one", "two"}}}
	steps := append(slices.Repeat([]string{"a step"}, findingLinesMax), "FAILURE")
	f.PrintDescription(&out, steps, false /* verbose */)
	require.Contains(t, out.String(), "FAILURE\n  (-v prints 2 more lines)")
}

func TestOnlyExercisedChecksAreListed(t *testing.T) {
	t.Parallel()
	var tally Tally
	for _, state := range []checker.CheckState{checker.Passed, checker.NotExercised, checker.Unfinished} {
		tally.Add(&runs.Summary{
			Ops: checker.Counts{Ok: 1},
			Due: []checker.DueCheck{{Name: "availability", State: state}, {Name: "final reads", State: checker.Unfinished}},
			Checks: []checker.CheckCount{
				{Property: checker.Property{Title: "evaluated"}, Invariant: true, Times: 5},
				{Property: checker.Property{Title: "idle"}, Invariant: true},
			},
		})
	}
	require.Equal(t, []string{"checked: 1 invariant of the nodes' state, availability (in 1 run)"}, tally.Checked.describe())
}
