package invariants

import (
	"testing"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/kvrpcpb"
)

// TestTransactions covers the invariant that a transaction has the same outcome on all of its keys.
func TestTransactions(t *testing.T) {
	t.Parallel()
	commit := func(at uint64) proto.Message { return &kvrpcpb.CommitRequest{StartVersion: 5, CommitVersion: at} }
	commitInOnePhase := func(v *Observer, key string) {
		event.Publish(&v.TxnApplied, event.TxnApplied{
			Region:   1,
			Index:    7,
			Request:  &kvrpcpb.PrewriteRequest{StartVersion: 5, Mutations: []*kvrpcpb.Mutation{{Key: []byte(key)}}},
			Response: &kvrpcpb.PrewriteResponse{OnePcCommitTs: 9},
		})
	}
	runScenarios(t, []scenario{
		{
			name:  "a further key is prewritten after the commit",
			check: checkOneOutcome,
			do: func(v *Observer) {
				commitInOnePhase(v, "a")
				commitInOnePhase(v, "b")
			},
		},
		{
			name:  "a prewrite is repeated after the commit",
			check: nil,
			do: func(v *Observer) {
				commitInOnePhase(v, "a")
				commitInOnePhase(v, "a")
			},
		},
		{
			name:  "a key of a committed transaction is rolled back",
			check: checkOneOutcome,
			do: func(v *Observer) {
				event.Publish(&v.TxnApplied, event.TxnApplied{
					Region:   1,
					Index:    7,
					Request:  commit(9),
					Response: &kvrpcpb.CommitResponse{},
				})
				event.Publish(&v.TxnApplied, event.TxnApplied{
					Region:   2,
					Index:    8,
					Request:  &kvrpcpb.CheckTxnStatusRequest{LockTs: 5},
					Response: &kvrpcpb.CheckTxnStatusResponse{Action: kvrpcpb.Action_TTLExpireRollback},
				})
			},
		},
		{
			name:  "two keys are committed at two timestamps",
			check: checkOneOutcome,
			do: func(v *Observer) {
				event.Publish(&v.TxnApplied, event.TxnApplied{
					Region:   1,
					Index:    7,
					Request:  commit(9),
					Response: &kvrpcpb.CommitResponse{},
				})
				event.Publish(&v.TxnApplied, event.TxnApplied{
					Region:   2,
					Index:    8,
					Request:  commit(10),
					Response: &kvrpcpb.CommitResponse{},
				})
			},
		},
		{
			name:  "a transaction is rolled back after the record of its commit was removed",
			check: nil,
			do: func(v *Observer) {
				event.Publish(&v.TxnApplied, event.TxnApplied{
					Region:   1,
					Index:    7,
					Request:  commit(9),
					Response: &kvrpcpb.CommitResponse{},
				})
				event.Publish(&v.TxnApplied, event.TxnApplied{
					Region:    1,
					Index:     8,
					Request:   &kvrpcpb.CheckTxnStatusRequest{LockTs: 5},
					SafePoint: 10,
					Response:  &kvrpcpb.CheckTxnStatusResponse{Action: kvrpcpb.Action_LockNotExistRollback},
				})
			},
		},
		{
			name:  "rollback reaches a region with an older safe point",
			check: nil,
			do: func(v *Observer) {
				event.Publish(&v.TxnApplied, event.TxnApplied{
					Region:   1,
					Index:    7,
					Request:  commit(9),
					Response: &kvrpcpb.CommitResponse{},
				})
				event.Publish(&v.TxnApplied, event.TxnApplied{
					Region:    1,
					Index:     8,
					Request:   &kvrpcpb.CheckTxnStatusRequest{LockTs: 5},
					SafePoint: 10,
					Response:  &kvrpcpb.CheckTxnStatusResponse{Action: kvrpcpb.Action_LockNotExistRollback},
				})
				event.Publish(&v.TxnApplied, event.TxnApplied{
					Region:  2,
					Index:   3,
					Request: &kvrpcpb.ResolveLockRequest{StartVersion: 5},
				})
			},
		},
		{
			name:  "a delayed commit finds the transaction committed",
			check: nil,
			do: func(v *Observer) {
				done := &kvrpcpb.CommitResponse{CommitVersion: 9}
				event.Publish(&v.TxnApplied, event.TxnApplied{Region: 1, Index: 7, Request: commit(9), Response: done})
				event.Publish(&v.TxnApplied, event.TxnApplied{Region: 1, Index: 8, Request: commit(8), Response: done})
			},
		},
		{
			name:  "commit is rejected, retried and then observed",
			check: nil,
			do: func(v *Observer) {
				event.Publish(&v.TxnApplied, event.TxnApplied{
					Region:   1,
					Index:    6,
					Request:  commit(8),
					Response: &kvrpcpb.CommitResponse{Error: &kvrpcpb.KeyError{}},
				})
				event.Publish(&v.TxnApplied, event.TxnApplied{
					Region:   1,
					Index:    7,
					Request:  commit(9),
					Response: &kvrpcpb.CommitResponse{},
				})
				event.Publish(&v.TxnApplied, event.TxnApplied{
					Region:   1,
					Index:    9,
					Request:  &kvrpcpb.CheckTxnStatusRequest{LockTs: 5},
					Response: &kvrpcpb.CheckTxnStatusResponse{CommitVersion: 9},
				})
				event.Publish(&v.TxnApplied, event.TxnApplied{
					Region:   2,
					Index:    8,
					Request:  &kvrpcpb.CheckTxnStatusRequest{LockTs: 5},
					Response: &kvrpcpb.CheckTxnStatusResponse{LockTtl: 20},
				})
			},
		},
	})
}
