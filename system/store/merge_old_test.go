package store

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

// oldCluster has regions 1, 10 and 14 side by side on three stores. So many others were merged into 14 that it has
// forgotten some, and its version is far above those of the other two.
func oldCluster(t *testing.T) *script {
	s := &script{t: t}
	s.do("cluster stores=3 log=8", "split region=1 key=(g,m)", "tick n=3")
	for range MaxMerged + 2 {
		child := s.pd.next
		s.do("split region=14 key=x", "tick", fmt.Sprintf("merge region=%d into=14", child), "tick n=2")
	}
	return s
}

// TestOldRegionIsFaster: regions 1 and 14 are both to be merged into 10, and 14 is. From then on 10 remembers the
// merges of 14. All the same 1 is told that it will not be merged.
func TestOldRegionIsFaster(t *testing.T) {
	t.Parallel()
	s := oldCluster(t)
	s.do("transfer region=1 to=s2", "tick n=3", "drop MergeQuery region=1")
	require.Contains(t, s.do("merge region=1 into=10"), "s2 froze r1 ")
	require.Contains(t, s.do("merge region=14 into=10"), "s1 merged region 14 into r10 ")
	require.Contains(t, s.do("discard", "tick n=10"), "s2 rolled back the merge of r1 ")
}

// TestMergeIsForgottenWhileAStoreIsAway: region 1 is merged into 10, and then 14 is, for whose merges 10 forgets that
// of 1. A store that was away gets a snapshot of 10, which must replace its peer of 1 as well.
func TestMergeIsForgottenWhileAStoreIsAway(t *testing.T) {
	t.Parallel()
	s := oldCluster(t)
	s.do("cut s3")
	require.Contains(t, s.do("merge region=1 into=10"), "s1 merged region 1 into r10 ")
	require.Contains(t, s.do("merge region=14 into=10"), "s1 merged region 14 into r10 ")
	s.do("fill s1 a n=30", "tick n=5", "heal")
	out := s.do("tick n=60")
	require.Contains(t, out, "s3 filled region 10 by a snapshot")
	require.Contains(t, out, "s3 destroyed peer 4 of region 1\n")
}

// TestTargetForgetsBeforeItIsAsked: region 1 is to be merged into 10, which is split before that. When 10 is asked, it
// has absorbed all of 14, and has forgotten its own older merges.
func TestTargetForgetsBeforeItIsAsked(t *testing.T) {
	t.Parallel()
	s := oldCluster(t)
	s.do("transfer region=1 to=s2", "tick n=3", "drop MergeQuery region=1")
	require.Contains(t, s.do("merge region=1 into=10"), "s2 froze r1 ")
	child := s.pd.next
	s.do("split region=10 key=k", fmt.Sprintf("merge region=%d into=14", child))
	require.Contains(t, s.do("merge region=14 into=10"), "s1 merged region 14 into r10 ")
	require.Contains(t, s.do("discard", "tick n=10"), "s2 rolled back the merge of r1 ")
}
