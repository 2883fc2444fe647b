package pd

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/pd/internal/pdtest"
)

// TestLeaderBehindAStoreRefusesRequests checks that a leader stops allocating IDs, but still lists
// stores, once a store reports a checkpoint beyond the leader's applied index.
func TestLeaderBehindAStoreRefusesRequests(t *testing.T) {
	t.Parallel()
	h := newMemberHarness(t)
	h.bootstrapCluster(3)
	heartbeatAt := func(index uint64) *ordealpb.PDRequest {
		req := storeHeartbeat(1)
		req.Checkpoint = &ordealpb.PDCheckpoint{Index: index}
		return req
	}
	h.send(1, heartbeatAt(h.m.rep.applied.Index))
	h.call(heartbeatAt(h.m.rep.applied.Index + 100)) // only stores are believed
	require.Nil(t, h.call(allocID(1)).GetAllocId().GetHeader().GetError())
	require.False(t, h.m.Outdated())

	applied := h.m.rep.applied.Index
	h.send(1, heartbeatAt(applied+1))
	require.Contains(t, h.call(allocID(1)).GetAllocId().GetHeader().GetError().GetMessage(), "must be rebuilt")
	require.Nil(t, h.call(getAllStores()).GetGetAllStores().GetHeader().GetError())
	require.True(t, h.m.Outdated())
	require.Equal(t, applied, h.m.rep.applied.Index)
}

func TestRebuildIgnoresCheckpointsOfClients(t *testing.T) {
	t.Parallel()
	h := newMemberHarness(t, func(c *Config) { c.Rebuild = Rebuild{ClusterID: 1 << 40, Number: 1} })
	req := putStore(1)
	req.Checkpoint = &ordealpb.PDCheckpoint{Index: 1, State: &ordealpb.PDWrites{}}
	h.call(req)
	require.Nil(t, h.m.rebuild.newest)
	h.send(1, req)
	require.NotNil(t, h.m.rebuild.newest)
}

// TestRebuildKeepsReportedAddresses checks that the checkpoint does not restore the old addresses
// of stores that have moved, neither during the rebuild nor after it.
func TestRebuildKeepsReportedAddresses(t *testing.T) {
	t.Parallel()
	const stores = 3
	lost := newMemberHarness(t)
	lost.bootstrapCluster(stores)
	checkpoint := lost.m.readCheckpoint()

	h := newMemberHarness(t, func(c *Config) { c.Rebuild = NextRebuild(lost.m.ClusterID(), 0) })
	requireMoved := func(n int) {
		listed := h.call(getAllStores()).GetGetAllStores().GetStores()
		require.Len(t, listed, stores)
		for _, s := range listed[:n] {
			require.Equal(t, "moved", region.Label(s, region.ClientsLabel), "store %d after %d reports", s.GetId(), n)
		}
	}
	for i := range stores {
		moved := pdtest.Store(uint64(i + 1))
		moved.Labels = []*metapb.StoreLabel{{Key: region.ClientsLabel, Value: "moved"}}
		req := putStoreAs(moved)
		req.Checkpoint = proto.CloneOf(checkpoint)
		req.Checkpoint.Index += uint64(i) // each report has a newer checkpoint
		h.send(moved.GetId(), req)
		requireMoved(i + 1)
	}

	h.advance(time.Second)
	require.Nil(t, h.m.rebuild)
	requireMoved(stores)
}
