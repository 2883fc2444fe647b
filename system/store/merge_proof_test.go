package store

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
)

// regionAtVersion returns a descriptor of an initialized region with the given version.
func regionAtVersion(id, version uint64) *metapb.Region {
	return &metapb.Region{
		Id:          id,
		RegionEpoch: &metapb.RegionEpoch{Version: version, ConfVer: 1},
		Peers:       []*metapb.Peer{{Id: id + 1, StoreId: 1}},
	}
}

// TestMergeOutcomeAfterSnapshot checks that a target peer whose history may have evicted the record
// of a merge rules that merge out only if no snapshot has skipped it.
func TestMergeOutcomeAfterSnapshot(t *testing.T) {
	t.Parallel()
	prepared := regionAtVersion(10, 2)
	target := &peer{region: regionAtVersion(10, 9)}
	target.merge.history = &ordealpb.Merged{Forgotten: 5}

	target.merge.followedSince = prepared.GetRegionEpoch()
	require.Equal(t, ordealpb.MergeAnswer_NOT_MERGED, target.mergeOutcome(1, 3, prepared))
	target.merge.followedSince = target.region.GetRegionEpoch()
	require.Equal(t, ordealpb.MergeAnswer_UNKNOWN, target.mergeOutcome(1, 3, prepared))
}

// TestSnapshotBeforeMergeKeepsSource checks that a snapshot of the target makes a source peer
// obsolete only if the snapshot includes the merge. Otherwise the target peer has yet to absorb it.
func TestSnapshotBeforeMergeKeepsSource(t *testing.T) {
	t.Parallel()
	source, target := &peer{region: regionAtVersion(1, 4)}, &peer{region: regionAtVersion(10, 2)}
	record := newMergeRecord(regionAtVersion(10, 3), source.region)
	source.merge.commit(record)
	s := &merges{shared: &shared{peers: map[uint64]*peer{1: source, 10: target}}}

	require.Nil(t, s.obsoleteRecord(source, regionAtVersion(10, 3), nil))
	require.Same(t, record, s.obsoleteRecord(source, regionAtVersion(10, record.GetVersion()), nil))
}

// TestCommitMergeToOtherRegion sends a CommitMerge to the target's parent, as the source does if PD
// has missed the split. The parent has the same epoch as the target, but must not absorb the source.
func TestCommitMergeToOtherRegion(t *testing.T) {
	t.Parallel()
	s := &script{t: t}
	s.do("cluster stores=3", "split region=1 key=(g,m)", "transfer region=14 to=s2", "hold MergeQuery")
	require.Contains(t, s.do("merge region=14 into=10"), "s2 froze r14 ")
	require.Len(t, s.held, 1)
	q := s.held[0].pkt.GetMergeQueries()[0]
	q.RegionId, q.ToPeer = FirstRegion, &metapb.Peer{Id: FirstPeer, StoreId: 1}

	require.NotContains(t, s.do("deliver-late"), "merged region 14")
	require.Contains(t, s.do("tick n=2"), "s1 merged region 14 into r10 ")
}

// TestRollbackOfEarlierMerge checks that a RollbackMerge for an earlier attempt leaves the source
// frozen. The target may still absorb it.
func TestRollbackOfEarlierMerge(t *testing.T) {
	t.Parallel()
	s := &script{t: t}
	s.do("cluster stores=3", "split region=1 key=m", "transfer region=10 to=s2", "hold MergeQuery")
	require.Contains(t, s.do("merge region=1 into=10"), "s1 froze r1 ")
	store := s.machine(1).node
	p := store.peers[FirstRegion]

	store.merges.applyRollbackMerge(p, &ordealpb.RollbackMergeCommand{CommitIndex: p.applied.Index - 1})
	require.True(t, p.isMerging())
	require.Contains(t, s.do("deliver-late"), "s1 merged region 1 into r10 ")
}
