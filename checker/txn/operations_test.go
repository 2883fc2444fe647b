package txn

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
)

// TestFromOperations checks that the operations of one transaction are checked together.
func TestFromOperations(t *testing.T) {
	t.Parallel()
	half := func(number int) *checker.History {
		write := checker.NewRecorder(0)
		read := checker.NewRecorder(1)
		a := write.Begin(checker.Op{Kind: checker.Append, Key: "x", Value: "1", Txn: number}, 10)
		b := write.Begin(checker.Op{Kind: checker.Append, Key: "y", Value: "1", Txn: number}, 10)
		x := read.Begin(checker.Op{Kind: checker.Get, Key: "x", Txn: 1}, 12)
		y := read.Begin(checker.Op{Kind: checker.Get, Key: "y", Txn: 1}, 12)
		x.Items = []string{"1"}
		write.End(a, checker.Ok, 20)
		write.End(b, checker.Ok, 20)
		read.End(x, checker.Ok, 20)
		read.End(y, checker.Ok, 20)
		return checker.Merge(write, read)
	}
	h := FromOperations(half(1))
	require.Len(t, h.Txns, 2)
	require.Equal(t, checker.FAIL, Check(h, Options{Level: ReadAtomic}).Verdict)
	h = FromOperations(half(0))
	require.Len(t, h.Txns, 3)
	require.Equal(t, checker.OK, Check(h, Options{}).Verdict)
}

// TestUnknownTransaction checks that a transaction with an open append has an unknown outcome, and
// that its failed read has no result.
func TestUnknownTransaction(t *testing.T) {
	t.Parallel()
	r := checker.NewRecorder(0)
	get := r.Begin(checker.Op{Kind: checker.Get, Key: "x", Txn: 1}, 10)
	r.Begin(checker.Op{Kind: checker.Append, Key: "x", Value: "1", Txn: 1}, 10)
	r.End(get, checker.Failed, 20)
	h := FromOperations(checker.Merge(r))
	require.Equal(t, checker.Unknown, h.Txns[0].Outcome)
	require.False(t, h.Txns[0].Ops[0].Known)
}
