package invariants

import (
	"testing"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/event"
	"ordeal/internal/proto/kvrpcpb"
)

func TestTransactions(t *testing.T) {
	t.Parallel()
	commit := func(at uint64) proto.Message { return &kvrpcpb.CommitRequest{StartVersion: 5, CommitVersion: at} }
	runScenarios(t, []scenario{
		{"a key of a committed transaction is rolled back", checkOneOutcome, func(v *Observer) {
			v.TxnApplied.Publish(event.TxnApplied{Region: 1, Index: 7, Call: commit(9), Answer: &kvrpcpb.CommitResponse{}})
			v.TxnApplied.Publish(event.TxnApplied{Region: 2, Index: 8, Call: &kvrpcpb.CheckTxnStatusRequest{LockTs: 5},
				Answer: &kvrpcpb.CheckTxnStatusResponse{Action: kvrpcpb.Action_TTLExpireRollback}})
		}},
		{"two keys are committed at two timestamps", checkOneOutcome, func(v *Observer) {
			v.TxnApplied.Publish(event.TxnApplied{Region: 1, Index: 7, Call: commit(9), Answer: &kvrpcpb.CommitResponse{}})
			v.TxnApplied.Publish(event.TxnApplied{Region: 2, Index: 8, Call: commit(10), Answer: &kvrpcpb.CommitResponse{}})
		}},
		{"commit precedes a read that bypassed the lock", checkPassedLock, func(v *Observer) {
			pushed := &kvrpcpb.CheckTxnStatusResponse{LockTtl: 20, Action: kvrpcpb.Action_MinCommitTSPushed}
			v.TxnApplied.Publish(event.TxnApplied{Region: 1, Index: 6, Call: &kvrpcpb.CheckTxnStatusRequest{LockTs: 5, CallerStartTs: 8}, Answer: pushed})
			v.TxnApplied.Publish(event.TxnApplied{Region: 1, Index: 7, Call: &kvrpcpb.CheckTxnStatusRequest{LockTs: 5, CallerStartTs: 7}, Answer: pushed})
			v.TxnApplied.Publish(event.TxnApplied{Region: 1, Index: 8, Call: commit(8), Answer: &kvrpcpb.CommitResponse{}})
		}},
		{"commit follows a read that bypassed the lock", nil, func(v *Observer) {
			v.TxnApplied.Publish(event.TxnApplied{Region: 1, Index: 6, Call: &kvrpcpb.CheckTxnStatusRequest{LockTs: 5, CallerStartTs: 8},
				Answer: &kvrpcpb.CheckTxnStatusResponse{LockTtl: 20, Action: kvrpcpb.Action_MinCommitTSPushed}})
			v.TxnApplied.Publish(event.TxnApplied{Region: 1, Index: 8, Call: commit(9), Answer: &kvrpcpb.CommitResponse{}})
		}},
		{"a transaction is rolled back after the record of its commit was removed", nil, func(v *Observer) {
			v.TxnApplied.Publish(event.TxnApplied{Region: 1, Index: 7, Call: commit(9), Answer: &kvrpcpb.CommitResponse{}})
			v.TxnApplied.Publish(event.TxnApplied{Region: 1, Index: 8, Call: &kvrpcpb.CheckTxnStatusRequest{LockTs: 5}, SafePoint: 10,
				Answer: &kvrpcpb.CheckTxnStatusResponse{Action: kvrpcpb.Action_LockNotExistRollback}})
		}},
		{"rollback reaches a region with an older safe point", nil, func(v *Observer) {
			v.TxnApplied.Publish(event.TxnApplied{Region: 1, Index: 7, Call: commit(9), Answer: &kvrpcpb.CommitResponse{}})
			v.TxnApplied.Publish(event.TxnApplied{Region: 1, Index: 8, Call: &kvrpcpb.CheckTxnStatusRequest{LockTs: 5}, SafePoint: 10,
				Answer: &kvrpcpb.CheckTxnStatusResponse{Action: kvrpcpb.Action_LockNotExistRollback}})
			v.TxnApplied.Publish(event.TxnApplied{Region: 2, Index: 3, Call: &kvrpcpb.ResolveLockRequest{StartVersion: 5}})
		}},
		{"a delayed commit finds the transaction committed", nil, func(v *Observer) {
			done := &kvrpcpb.CommitResponse{CommitVersion: 9}
			v.TxnApplied.Publish(event.TxnApplied{Region: 1, Index: 7, Call: commit(9), Answer: done})
			v.TxnApplied.Publish(event.TxnApplied{Region: 1, Index: 8, Call: commit(8), Answer: done})
		}},
		{"commit is rejected, retried and then observed", nil, func(v *Observer) {
			v.TxnApplied.Publish(event.TxnApplied{Region: 1, Index: 6, Call: commit(8), Answer: &kvrpcpb.CommitResponse{Error: &kvrpcpb.KeyError{}}})
			v.TxnApplied.Publish(event.TxnApplied{Region: 1, Index: 7, Call: commit(9), Answer: &kvrpcpb.CommitResponse{}})
			v.TxnApplied.Publish(event.TxnApplied{Region: 1, Index: 9, Call: &kvrpcpb.CheckTxnStatusRequest{LockTs: 5},
				Answer: &kvrpcpb.CheckTxnStatusResponse{CommitVersion: 9}})
			v.TxnApplied.Publish(event.TxnApplied{Region: 2, Index: 8, Call: &kvrpcpb.CheckTxnStatusRequest{LockTs: 5},
				Answer: &kvrpcpb.CheckTxnStatusResponse{LockTtl: 20}})
		}},
	})
}
