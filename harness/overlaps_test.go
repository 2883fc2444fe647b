package harness_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/harness"
	"ordeal/harness/runs"
	"ordeal/nemesis"
	"ordeal/nemesis/target"
	"ordeal/world"
)

func TestFaultsMeetChangesAtTheirTimeAndOnTheirNodes(t *testing.T) {
	t.Parallel()
	pause, err := nemesis.ParseSchedule("+0s for 1s pause store(2)")
	require.NoError(t, err)
	s := runChanging(t, "then change", func(s *changing, p world.Proc, in *nemesis.Injector) {
		change := func(kind world.ChangeKind, nodes ...world.NodeID) {
			p.Sleep(10 * time.Millisecond)
			s.notify(target.Change{Kind: kind, Done: true, Nodes: nodes})
			p.Sleep(100 * time.Millisecond)
		}
		change(world.RegionSplit, 2) // before the fault
		in.Inject(p, 1, pause[0].Fault)
		change(world.RegionMerge, 1, 3) // on other nodes
		change(world.Election, 2)       // of a kind that is not counted
		change(world.LeaderTransfer, 1, 2)
		change(world.MembershipChange) // on all nodes
		s.notify(target.Change{Kind: world.LeaderTransfer, Done: true, Nodes: []world.NodeID{1}, Replicas: []world.NodeID{1, 2}})
	})
	require.NoError(t, s.Err())
	want := runs.Overlap{
		Faults:  1,
		Changes: map[world.ChangeKind]int{world.LeaderTransfer: 2, world.MembershipChange: 1},
	}
	require.Equal(t, map[string]runs.Overlap{"pause": want, runs.AnyFamily: want}, s.Overlaps)
}

func TestEachCrashOfANodeCounts(t *testing.T) {
	t.Parallel()
	c := harness.Config{System: toy{}, Duration: time.Second, Clients: 2}
	s, err := harness.Run(c.WithSchedule(`+0.1s for 0.1s kill all
+0.3s for 0.2s kill store(2)
+0.4s for 0.1s pause store(2)
+0.6s for 0.1s kill client(0)`))
	require.NoError(t, err)
	counts, others := s.FaultCounts()
	require.Equal(t, "[0 partitions 4 crashes 1 other fault]", fmt.Sprint(counts), "the pause is skipped")
	require.Equal(t, []string{"kill/client"}, others)
}
