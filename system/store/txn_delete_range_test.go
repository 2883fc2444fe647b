package store

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/system/mvcc"
)

// TestRangeDeletionKeepsOutcomes deletes a committed key and a locked one, in the entry that writes
// them and in a later one.
func TestRangeDeletionKeepsOutcomes(t *testing.T) {
	t.Parallel()
	for _, sameEntry := range []bool{false, true} {
		s := &script{t: t}
		s.do("cluster stores=3 txn")
		m := s.machine(1)
		ctx := s.context(m, 1, nil)
		committed, locked := s.prewriteOf("k", 10), s.prewriteOf("l", 20)
		committed.UseAsyncCommit, locked.UseAsyncCommit = false, false
		commit := func(key string, start uint64) *kvrpcpb.CommitRequest {
			keys := [][]byte{[]byte(key)}
			return &kvrpcpb.CommitRequest{Context: ctx, Keys: keys, StartVersion: start, CommitVersion: start + 5}
		}
		s.write(committed)
		s.send(m, "commit", txnRequest(commit("k", 10)))
		s.send(m, "prewrite", txnRequest(locked))
		if !sameEntry {
			s.settle()
		}
		s.write(&kvrpcpb.DeleteRangeRequest{Context: ctx, StartKey: []byte("a")})

		require.Contains(t, s.readAt(30), "not_found")
		status := &kvrpcpb.CheckTxnStatusRequest{Context: ctx, PrimaryKey: []byte("k"), LockTs: 10}
		require.Contains(t, s.write(status), "commit_version=15")
		require.Contains(t, s.write(commit("l", 20)), "commit_version=25")

		s.collectGarbage(30)
		records := m.node.newReader(m.node.peers[1]).Cursor(mvcc.CursorOptions{})
		require.False(t, records.Next(), "garbage collection must remove the rest")
		require.NoError(t, records.Close())
	}
}

func TestRangeDeletionWaitsForUpgrade(t *testing.T) {
	t.Parallel()
	s := &script{t: t}
	s.do("cluster stores=3 txn version=4")
	deletion := &kvrpcpb.DeleteRangeRequest{Context: s.context(s.machine(1), 1, nil), StartKey: []byte("a")}
	require.Contains(t, s.write(deletion), "finish the upgrade")
}
