package store

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

// clusterWithEvictedHistory returns a cluster with adjacent regions 1, 10 and 14 on three stores. Enough regions
// have been merged into 14 that it has evicted some records, and its version is far higher than the
// others'.
func clusterWithEvictedHistory(t *testing.T) *script {
	s := &script{t: t}
	s.do("cluster stores=3 log=8", "split region=1 key=(g,m)", "tick n=3")
	for range MaxMerged + 2 {
		child := s.pd.next
		s.do("split region=14 key=x", "tick", fmt.Sprintf("merge region=%d into=14", child), "tick n=2")
	}
	return s
}

// TestRollbackAfterCompetingMerge races merges of regions 1 and 14 into 10, which 14 wins. It checks that the
// merge of 1 is rolled back although 10 has inherited the incomplete history of 14.
func TestRollbackAfterCompetingMerge(t *testing.T) {
	t.Parallel()
	s := clusterWithEvictedHistory(t)
	s.do("transfer region=1 to=s2", "tick n=3", "drop MergeQuery region=1")
	require.Contains(t, s.do("merge region=1 into=10"), "s2 froze r1 ")
	out := s.do("merge region=14 into=10")
	require.Contains(t, out, "s1 merged region 14 into r10 ")
	require.Contains(t, out, "s2 rolled back the merge of r1 ")
}

// TestSnapshotAfterMergeRecordEvicted merges region 1 and then region 14 into 10, which evicts
// the record of 1. It checks that a snapshot of 10 still replaces the peer of 1 on a store that was
// partitioned.
func TestSnapshotAfterMergeRecordEvicted(t *testing.T) {
	t.Parallel()
	s := clusterWithEvictedHistory(t)
	s.do("cut s3")
	require.Contains(t, s.do("merge region=1 into=10"), "s1 merged region 1 into r10 ")
	require.Contains(t, s.do("merge region=14 into=10"), "s1 merged region 14 into r10 ")
	s.do("fill s1 a n=30", "tick n=5", "heal")
	out := s.do("tick n=60")
	require.Contains(t, out, "s3 applied a snapshot of region 10")
	require.Contains(t, out, "s3 destroyed peer 4 of region 1\n")
}

// TestRollbackAfterHistoryEviction checks that the merge of region 1 into 10 is rolled back if 10
// splits first, even though 10 absorbs 14 and evicts its older records before it is queried.
func TestRollbackAfterHistoryEviction(t *testing.T) {
	t.Parallel()
	s := clusterWithEvictedHistory(t)
	s.do("transfer region=1 to=s2", "tick n=3", "drop MergeQuery region=1")
	require.Contains(t, s.do("merge region=1 into=10"), "s2 froze r1 ")
	child := s.pd.next
	// The rollback that s2 proposes after the split is lost, so the next leader needs its own proof.
	s.do("drop MsgApp region=1", "split region=10 key=k", fmt.Sprintf("merge region=%d into=14", child))
	require.Contains(t, s.do("merge region=14 into=10"), "s1 merged region 14 into r10 ")
	require.Contains(t, s.do("crash s2", "discard", "tick n=20"), "s1 rolled back the merge of r1 ")
}
