package txn

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestHeadlineOfACycle(t *testing.T) {
	t.Parallel()
	an := &analysis{packed: &packed{h: &History{Txns: []Txn{
		{Client: "c2", Invoke: 1, Ops: []Op{{Kind: Write, Key: "x", Value: "7"}}},
		{Client: "c2", Invoke: 5},
	}}}}
	cycle := []edge{{From: 0, To: 1, Kind: realTime}, {From: 1, To: 0, Kind: readWrite, Key: "x"}}
	require.Equal(t, "no order of 2 transactions explains their results, "+
		"since c2's earlier transaction had ended before c2's later transaction began, "+
		"but c2's later transaction did not see the write of 7 to x by c2's earlier transaction", an.summarizeCycle(cycle))
}
