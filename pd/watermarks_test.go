package pd

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/world"
)

// TestRemovedStoresMakeRoomForWatermarks checks that a full table loses a removed store, instead of
// a store that is down, or the member whose node ID is the removed store's ID.
func TestRemovedStoresMakeRoomForWatermarks(t *testing.T) {
	t.Parallel()
	r := newMemberHarness(t).m.rep
	const down, removed, newest = 1, 101, 5_000_000_000
	b := r.eng.NewBatch()
	tombstone := &metapb.Store{Id: removed, State: metapb.StoreState_Tombstone}
	b.Put(numberedKey(prefixStore, removed), wire.Marshal(tombstone))
	r.eng.Commit(b)

	member, removedNode := world.NodeID(removed), world.NodeID(wire.StoreNodeID(removed))
	for _, node := range []world.NodeID{down, member, removedNode} {
		r.learnWatermark(node, 7)
	}
	for node := world.NodeID(wire.LastReservedNodeID + 1); !r.watermarks.LacksRoomFor(newest); node++ {
		r.learnWatermark(node, 7)
	}
	r.learnWatermark(newest, 7)
	require.Nil(t, r.watermarks.Of(removedNode))
	for _, node := range []world.NodeID{down, member, newest} {
		require.EqualValues(t, 7, r.watermarks.Of(node).GetWatermark(), "node %d", node)
	}
}

func TestMembersLearnEachOthersWatermarks(t *testing.T) {
	t.Parallel()
	g := newPDGroup(t, 3, func(c *Config) { c.Versions.Oldest = c.Versions.Newest })
	defer g.close()
	g.mustCall(allocID(1))
	g.runFor(10 * time.Second)
	for i, m := range g.members {
		other := memberAddr((i + 1) % len(g.members)).Node
		require.NotZero(t, m.rep.watermarks.Durable())
		if m.rep.group.IsLeader() {
			require.NotZero(t, m.rep.watermarks.Of(other).GetWatermark())
		}
	}
}
