package driver

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/checker/availability"
	"ordeal/harness"
)

// TestRareOutagesAreLeftToVerbose checks that one such run among many needs -v, and that any other
// warning does not.
func TestRareOutagesAreLeftToVerbose(t *testing.T) {
	t.Parallel()
	var d Driver
	var tally Tally
	printed := func() string { return strings.Join(d.printer().describeTally(&tally), "\n") }
	tally.Add(&harness.Summary{Verdict: checker.OK, Warnings: []string{availability.MostFailed + ": 3 of 4", "another"}})
	for range outageOdds {
		require.Contains(t, printed(), availability.MostFailed)
		tally.Add(&harness.Summary{Verdict: checker.OK})
	}
	require.NotContains(t, printed(), availability.MostFailed)
	require.Contains(t, printed(), "another")

	d.Verbose = true
	require.Contains(t, printed(), availability.MostFailed)
}
