package invariants

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/raft"
	"ordeal/world"
)

// TestMergeLog covers the invariant that a merge omits only entries that are durable on all stores
// of the source region.
func TestMergeLog(t *testing.T) {
	t.Parallel()
	require.Equal(t, raft.InitialIndex, raft.InitialIndex)
	prepare := func(v *Observer, stores ...uint64) {
		event.Publish(&v.Proposed, event.Proposed{
			Store:  1,
			Region: regionOf(7, newVoters(stores...)...),
			Command: &ordealpb.AdminCommand{
				Body: &ordealpb.AdminCommand_PrepareMerge{PrepareMerge: &ordealpb.PrepareMergeCommand{MinIndex: 10}},
			},
		})
	}
	runScenarios(t, []scenario{
		{
			name:  "entries not durable on the leader",
			check: checkMergeLog,
			do: func(v *Observer) {
				durable := map[world.NodeID]uint64{1: 4, 2: 5}
				v.WatchDisks(func(s world.NodeID) (uint64, uint64) { return 4, durable[s] })
				event.Publish(&v.Appended, event.Appended{Store: 1, Region: 7, Index: 10, Term: 5, Hash: 0xa})
				event.Publish(&v.Appended, event.Appended{Store: 2, Region: 7, Index: 10, Term: 5, Hash: 0xa})
				prepare(v, 1, 2)
			},
		},
		{
			name:  "entries durable on all remaining disks, one through a snapshot",
			check: nil,
			do: func(v *Observer) {
				made := map[world.NodeID]uint64{1: 4, 2: 5, 3: 4}
				durable := uint64(5)
				v.WatchDisks(func(s world.NodeID) (uint64, uint64) { return made[s], durable })
				event.Publish(&v.Appended, event.Appended{Store: 1, Region: 7, Index: 10, Term: 5, Hash: 0xa})
				event.Publish(&v.SnapshotApplied, event.SnapshotApplied{Store: 2, Region: regionOf(7), Index: 10, Term: 5})
				event.Publish(&v.Appended, event.Appended{Store: 3, Region: 7, Index: 9, Term: 5, Hash: 0xa})
				made[3] = 0
				prepare(v, 1, 2, 3)
			},
		},
	})
}
