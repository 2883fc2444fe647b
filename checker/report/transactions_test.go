package report

import (
	"bytes"
	"os"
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

// TestTransactionsAreDrawn checks that each operation of a transaction has its own row, and that
// arrows connect the boxes.
func TestTransactionsAreDrawn(t *testing.T) {
	t.Parallel()
	v := writeSkewViolation()
	g := newDrawing(&v)
	require.Len(t, g.Lanes, 4)
	require.Equal(t, []string{"c1", "", "c2", ""},
		[]string{g.Lanes[0].Name, g.Lanes[1].Name, g.Lanes[2].Name, g.Lanes[3].Name})
	for i := range g.Boxes {
		for k := range i {
			require.NotEqual(t, g.Boxes[i].Y, g.Boxes[k].Y)
		}
	}
	require.Len(t, g.Arrows, 2)
	require.Greater(t, g.Width, g.Arrows[1].TextX, "the arrow labels must fit")
	var page bytes.Buffer
	require.NoError(t, Write(&page, Data{Verdict: checker.FAIL, Violations: []checker.Violation{v}}))
	require.Contains(t, page.String(), `<path class="arrow"`)
	if file := os.Getenv("TMP_PAGE"); file != "" {
		_ = os.WriteFile(file, page.Bytes(), 0o600)
	}
}
