package pd

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/proto/ordealpb"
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
