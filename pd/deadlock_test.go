package pd

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/ordealpb"
)

// TestDeadlocks checks that PD reports a wait that would close a cycle, and forgets waits that have
// ended or expired.
func TestDeadlocks(t *testing.T) {
	t.Parallel()
	h := newMemberHarness(t)
	// wait reports that txn started or ended waiting for holder, and returns the cycle, if any.
	wait := func(txn, holder uint64, ended bool) (cycle []uint64) {
		resp := h.call(&ordealpb.PDRequest{Body: &ordealpb.PDRequest_WaitFor{WaitFor: &ordealpb.WaitForRequest{
			Entry: &kvrpcpb.WaitForEntry{Txn: txn, WaitForTxn: holder, Key: []byte{byte(holder)}}, Ended: ended,
		}}})
		for _, e := range resp.GetWaitFor().GetChain() {
			cycle = append(cycle, e.GetTxn())
		}
		return cycle
	}
	require.Empty(t, wait(1, 2, false /* ended */))
	require.Empty(t, wait(1, 4, false /* ended */), "a transaction may wait for several keys at once")
	require.Empty(t, wait(3, 1, false /* ended */))
	require.Equal(t, []uint64{3, 1, 2}, wait(2, 3, false /* ended */))
	require.Equal(t, []uint64{1, 2}, wait(2, 1, false /* ended */))
	require.Empty(t, wait(1, 2, true /* ended */))
	require.Empty(t, wait(2, 3, false /* ended */))
	h.advance(2 * waitEdgeTTL)
	require.Empty(t, wait(4, 1, false /* ended */),
		"the wait for 4 must expire even though its end was not reported")
}
