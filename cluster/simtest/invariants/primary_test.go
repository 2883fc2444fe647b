package invariants

import (
	"testing"

	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/kvrpcpb"
)

// TestPrimaries covers the invariant that only its primary key decides a transaction.
func TestPrimaries(t *testing.T) {
	t.Parallel()
	checkStatus := func(key string, action kvrpcpb.Action) func(*Observer) {
		return func(v *Observer) {
			event.Publish(&v.TxnApplied, event.TxnApplied{
				Request: &kvrpcpb.PrewriteRequest{
					StartVersion: 5,
					PrimaryLock:  []byte("y"),
					Mutations:    []*kvrpcpb.Mutation{{Key: []byte("b")}},
				},
				Response: &kvrpcpb.PrewriteResponse{},
			})
			event.Publish(&v.TxnApplied, event.TxnApplied{
				Request:  &kvrpcpb.CheckTxnStatusRequest{LockTs: 5, PrimaryKey: []byte(key)},
				Response: &kvrpcpb.CheckTxnStatusResponse{Action: action},
			})
		}
	}
	runScenarios(t, []scenario{
		{
			name:  "a secondary is rolled back",
			check: checkPrimaryDecides,
			do:    checkStatus("b", kvrpcpb.Action_TTLExpireRollback),
		},
		{name: "the primary is rolled back", do: checkStatus("y", kvrpcpb.Action_LockNotExistRollback)},
		{name: "a former primary is unlocked", do: checkStatus("a", kvrpcpb.Action_TTLExpirePessimisticRollback)},
	})
}
