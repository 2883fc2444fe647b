package harness

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/workloads"
)

func TestDescribeErrors(t *testing.T) {
	t.Parallel()
	h := &checker.History{Ops: []checker.Op{
		{Kind: checker.Get, Outcome: checker.Ok},
		{Kind: checker.Get, Outcome: checker.Ok},
		{Kind: checker.Acquire, Outcome: checker.Failed, Err: "the lock is held"},
		{Kind: checker.Put, Outcome: checker.Unknown, Err: "timeout"},
		{Kind: checker.Put, Outcome: checker.Failed, Err: "put: " + workloads.ErrWithheld.Error()},
		{Kind: checker.Put, Outcome: checker.Failed, Err: workloads.ErrClientCrashed.Error()},
		{Kind: checker.Put, Outcome: checker.Failed, Err: "n1 is not the leader"},
	}}
	require.Empty(t, describeErrors(h))
	h.Ops = append(h.Ops, checker.Op{Kind: checker.Put, Outcome: checker.Failed, Err: "n2 is not the leader"})
	require.Contains(t, describeErrors(h), `3 of 5, most often with "n2 is not the leader"`)
}

func TestNeverSucceeded(t *testing.T) {
	t.Parallel()
	failed := checker.Op{Kind: checker.Enqueue, Outcome: checker.Unknown, Err: "TypeError"}
	h := &checker.History{Ops: slices.Repeat([]checker.Op{failed}, attemptsMin)}
	require.ErrorContains(t, neverSucceeded(h), `every enqueue failed without any fault, most often with "TypeError"`)
	h.Ops = append(h.Ops, checker.Op{Kind: checker.Enqueue, Outcome: checker.Ok})
	require.NoError(t, neverSucceeded(h))
}
