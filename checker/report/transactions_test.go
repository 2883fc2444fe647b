package report

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
)

// writeSkewViolation returns a violation in which two transactions miss each other's appends.
func writeSkewViolation() checker.Violation {
	op := func(client int, kind checker.OpKind, key, value string) checker.Op {
		return checker.Op{
			ID:      client,
			Client:  client,
			Kind:    kind,
			Key:     key,
			Value:   value,
			Invoke:  1e9,
			Return:  2e9 + 1e8,
			Outcome: checker.Ok,
		}
	}
	return checker.Violation{
		Check:   "write skew",
		Message: "neither saw the other",
		Ops: []checker.Op{
			op(1, checker.Append, "x", "1"), op(1, checker.Get, "y", ""), op(2, checker.Append, "y", "1"),
			op(2, checker.Get, "x", ""),
		},
		Arrows: []checker.Arrow{{From: 1, To: 2, Why: "did not see"}, {From: 3, To: 0, Why: "did not see"}},
	}
}

// TestTransactionsAreDrawn checks that the arrows of a cycle lead from the reads to the writes that
// they have missed.
func TestTransactionsAreDrawn(t *testing.T) {
	t.Parallel()
	d := Data{Verdict: checker.FAIL, Violations: []checker.Violation{writeSkewViolation()}}
	f := figureOf(d)
	require.Len(t, f.Evidence, 2, "a transaction has one card")
	require.Len(t, f.Arrows, 2)
	from, to := f.Arrows[0].From, f.Arrows[0].To
	require.Equal(t, "get y → absent", f.Evidence[from.Card].Paragraphs[from.Paragraph].Text)
	require.Equal(t, `append "1" to y → ok`, f.Evidence[to.Card].Paragraphs[to.Paragraph].Text)
	require.Contains(t, render(t, d), `<path class="arrow"`)
}
