package harness

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/checker/report"
	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// formatChanges returns the times and the text of each change.
func formatChanges(changes []datedChange) []string {
	return xslices.Map(changes, func(c datedChange) string {
		r := c.forReport(func(id world.NodeID) string { return fmt.Sprintf("n%d", id) })
		return fmt.Sprintf("%d-%d %s", r.Began, r.At, r.Text)
	})
}

func TestChangesOfAFeedAreReported(t *testing.T) {
	t.Parallel()
	var log changeLog
	first := []world.NodeID{1}
	parts := []target.Part{{Region: 4}, {Region: 9, Start: "m"}}
	before, after := []target.Peer{{Store: 1}, {Store: 2}}, []target.Peer{{Store: 1}, {Store: 3, Learner: true}}
	log.add(1, target.Change{Kind: world.RegionSplit, Region: 4, Proposed: true, Nodes: first})
	log.add(2, target.Change{Kind: world.RegionSplit, Region: 4, Done: true, Parts: parts})
	log.add(3, target.Change{Kind: world.MembershipChange, Region: 9, Done: true, Before: before, After: after})
	log.add(4, target.Change{Kind: world.SnapshotInstall, Region: 9, Nodes: []world.NodeID{3}})
	log.add(5, target.Change{Kind: world.StoreRestart, Nodes: first})
	log.add(6, target.Change{Kind: world.RegionMerge, Region: 9, Proposed: true, Nodes: first})

	want := []string{
		"1-2 region 4 splits at m, which creates region 9",
		"3-3 region 9 changes its members: n2 is removed, n3 becomes a learner",
		"4-4 n3 installs a snapshot of region 9",
		"6-6 n1 begins a merge of region 9, which does not complete",
	}
	require.Equal(t, want, formatChanges(joinProposals(log.list(), []checker.Violation{{At: 7}})))
	require.Equal(t, want[:3], formatChanges(joinProposals(log.list(), nil /* violations */)))
}

func TestChangesOfOneGroupAreReported(t *testing.T) {
	t.Parallel()
	transfer := datedChange{Change: target.Change{Kind: world.LeaderTransfer, Region: 1}, from: 2, to: 4, isOfGroup: true}
	leaders := []report.Leader{
		{Region: 1, Store: 1, From: 1}, {Region: 1, Store: 2, From: 3}, {Region: 1, From: 5}, {Region: 1, Store: 3, From: 6},
	}
	require.Equal(t, []string{
		"2-3 n1 transfers the leadership of the cluster to n2",
		"1-1 n1 is elected leader of the cluster",
		"6-6 n3 is elected leader of the cluster, in place of n2",
	}, formatChanges(joinLeaders([]datedChange{transfer}, leaders)))
}

func TestChangesOfTheStartAreReported(t *testing.T) {
	t.Parallel()
	ranges := []report.Range{
		{Region: 1},
		{Region: 1, End: []byte("m"), From: 2},
		{Region: 2, Start: []byte("m"), From: 2},
		{Region: 1, From: 3},
		{Region: 1, End: []byte("c"), From: 9},
	}
	require.Equal(t, []string{"2-2 region 1 splits"}, formatChanges(splitsBefore(5, ranges)))
}
