package report

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
)

// TestFailureIsCountedOnce has two wrong responses, of which two checkers have reported the first.
func TestFailureIsCountedOnce(t *testing.T) {
	t.Parallel()
	first := checker.Op{ID: 1, Kind: checker.Get, Outcome: checker.Ok, Invoke: 1, Return: 2}
	second := checker.Op{ID: 2, Kind: checker.Get, Outcome: checker.Ok, Invoke: 3, Return: 4}
	stale := func(check string, op checker.Op) checker.Violation {
		return checker.Violation{Check: check, Anomaly: "stale read", Ops: []checker.Op{op}, Wrong: op.ID}
	}
	var page strings.Builder
	require.NoError(t, Write(&page, Data{
		Verdict:    checker.FAIL,
		Reasons:    []string{"3 violations in total", "14 stale responses in total"},
		Violations: []checker.Violation{stale("history", first), stale("log order", first), stale("history", second)},
	}))
	require.Contains(t, page.String(), "violated 2×")
	require.NotRegexp(t, `\d+ (violations|stale responses) in total`, page.String())
}
