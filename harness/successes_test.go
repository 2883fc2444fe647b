package harness

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
)

func TestNeverSucceeded(t *testing.T) {
	t.Parallel()
	failed := checker.Op{Kind: checker.Enqueue, Outcome: checker.Unknown, Err: "TypeError"}
	h := &checker.History{Ops: slices.Repeat([]checker.Op{failed}, attemptsMin)}
	require.ErrorContains(t, neverSucceeded(h), `every enqueue failed without any fault, most often with "TypeError"`)
	h.Ops = append(h.Ops, checker.Op{Kind: checker.Enqueue, Outcome: checker.Ok})
	require.NoError(t, neverSucceeded(h))
}
