package harness_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/harness"
	"ordeal/nemesis"
	"ordeal/nemesis/target"
	"ordeal/world"
)

func TestFaultsMeetChangesAtTheirTimeAndOnTheirNodes(t *testing.T) {
	t.Parallel()
	pause, err := nemesis.ParseSchedule("+0s for 1s pause store(2)")
	require.NoError(t, err)
	s := runChanging(t, "then change", func(s *changing, p world.Proc, in *nemesis.Injector) {
		change := func(kind target.ChangeKind, nodes ...world.NodeID) {
			p.Sleep(10 * time.Millisecond)
			s.notify(target.Change{Kind: kind, Done: true, Nodes: nodes})
			p.Sleep(100 * time.Millisecond)
		}
		change(target.RegionSplit, 2) // before the fault
		in.Inject(p, 1, pause[0].Fault)
		change(target.RegionMerge, 1, 3) // on other nodes
		change(target.Election, 2)       // of a kind that is not counted
		change(target.LeaderTransfer, 1, 2)
		change(target.MembershipChange) // on all nodes
		s.notify(target.Change{Kind: target.LeaderTransfer, Done: true, Nodes: []world.NodeID{1}, Replicas: []world.NodeID{1, 2}})
	})
	require.NoError(t, s.Err())
	want := harness.Overlap{Faults: 1, Changes: map[string]int{harness.LeaderTransfer: 2, harness.ConfChange: 1}}
	require.Equal(t, map[string]harness.Overlap{"pause": want, harness.AnyFamily: want}, s.Overlaps)
}
