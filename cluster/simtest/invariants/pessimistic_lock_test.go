package invariants

import (
	"testing"

	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/system/mvcc"
)

func TestPessimisticLockConflict(t *testing.T) {
	t.Parallel()
	locksAt := func(ts uint64) func(*Observer) {
		return func(v *Observer) {
			state := wire.Marshal(&ordealpb.TxnKey{CommitTs: 8})
			v.pairs.Set(string(mvcc.Encode(keyA))+stateSuffix, pair{value: string(state)})
			event.Publish(&v.TxnApplied, event.TxnApplied{
				Region:   7,
				Index:    6,
				Request:  &kvrpcpb.PessimisticLockRequest{Mutations: []*kvrpcpb.Mutation{{Key: keyA}}, ForUpdateTs: ts},
				Response: &kvrpcpb.PessimisticLockResponse{},
			})
		}
	}
	runScenarios(t, []scenario{
		{name: "lock before the last commit", check: checkLockConflict, do: locksAt(7)},
		{name: "lock at the last commit", check: nil, do: locksAt(8)},
	})
}
