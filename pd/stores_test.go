package pd

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/pd/core"
	"ordeal/world"
)

func removeStoreRequest(id uint64, cancel bool) *ordealpb.PDRequest {
	req := &ordealpb.RemoveStoreRequest{StoreId: id, Cancel: cancel}
	return &ordealpb.PDRequest{Body: &ordealpb.PDRequest_RemoveStore{RemoveStore: req}}
}

func (h *memberHarness) storeState(id uint64) core.StoreState {
	s, _ := h.m.cluster.Store(id, h.now)
	return s.State
}

func TestRemovedStoreBecomesTombstone(t *testing.T) {
	t.Parallel()
	h := newMemberHarness(t, func(c *Config) { c.Schedulers = nil })
	h.bootstrapCluster(4)
	h.sendRegionHeartbeat("r1 [,) v1 c4 {s1:2,s2:3,s3:4} leader=1 term=5")
	require.Nil(t, h.call(removeStoreRequest(1, false)).GetRemoveStore().GetHeader().GetError())
	require.Equal(t, core.StoreOffline, h.storeState(1))

	// The offline state survives a crash and the store's next registration.
	h.crash(0)
	h.call(putStore(1))
	require.Equal(t, core.StoreOffline, h.storeState(1))
	h.advance(time.Second, 1, 2, 3, 4)
	add := h.sendRegionHeartbeat("r1 [,) v1 c4 {s1:2,s2:3,s3:4} leader=1 term=5")
	require.Equal(t, uint64(4), add.GetChangePeer().GetPeer().GetStoreId())
	h.advance(time.Second, 1, 2, 3, 4)
	require.Equal(t, core.StoreOffline, h.storeState(1), "the store still has a peer")

	// Once a heartbeat shows that the store is empty, it becomes a tombstone.
	h.sendRegionHeartbeat("r1 [,) v1 c7 {s4:1004,s2:3,s3:4} leader=2 term=6")
	h.advance(time.Second, 1, 2, 3, 4)
	require.Equal(t, core.StoreTombstone, h.storeState(1))
	requireErrorType(t, h, pdpb.ErrorType_STORE_TOMBSTONE, storeHeartbeat(1))
	requireErrorType(t, h, pdpb.ErrorType_STORE_TOMBSTONE, putStore(1))
	requireErrorType(t, h, pdpb.ErrorType_STORE_TOMBSTONE, removeStoreRequest(1, true))
	h.crash(0)
	require.Equal(t, core.StoreTombstone, h.storeState(1))
}

func TestTombstoneNeedsFreshHeartbeats(t *testing.T) {
	t.Parallel()
	h := newMemberHarness(t, func(c *Config) { c.Schedulers = nil })
	h.bootstrapCluster(4)
	h.sendRegionHeartbeat("r1 [,) v1 c4 {s2:3,s3:4,s4:5} leader=2 term=5")
	h.now = h.now.Add(time.Millisecond)
	h.call(removeStoreRequest(1, false))
	h.advance(time.Second, 1, 2, 3, 4)
	require.Equal(t, core.StoreOffline, h.storeState(1), "no region has reported since the store went offline")
	h.sendRegionHeartbeat("r1 [,m) v2 c4 {s2:3,s3:4,s4:5} leader=2 term=5")
	h.advance(time.Second, 1, 2, 3, 4)
	require.Equal(t, core.StoreOffline, h.storeState(1), "the unreported range from m may have a peer on the store")
	h.call(removeStoreRequest(1, true))
	require.Equal(t, core.StoreUp, h.storeState(1))
	h.call(removeStoreRequest(1, false))
	h.now = h.now.Add(time.Millisecond)
	h.sendRegionHeartbeat("r1 [,m) v2 c4 {s2:3,s3:4,s4:5} leader=2 term=5")
	h.sendRegionHeartbeat("r5 [m,) v2 c4 {s2:7,s3:8,s4:9} leader=2 term=5")
	h.advance(time.Second, 1, 2, 3, 4)
	require.Equal(t, core.StoreTombstone, h.storeState(1))

	// Enough stores must remain for all replicas.
	requireErrorType(t, h, pdpb.ErrorType_INVALID_VALUE, removeStoreRequest(2, false))
	requireErrorType(t, h, pdpb.ErrorType_ENTRY_NOT_FOUND, removeStoreRequest(9, false))
	// Another store may reuse the tombstone's address.
	again := putStore(1)
	again.GetPutStore().GetStore().Id = 5
	require.Nil(t, h.call(again).GetPutStore().GetHeader().GetError())
	twice := putStore(1)
	twice.GetPutStore().GetStore().Id = 6
	requireErrorType(t, h, pdpb.ErrorType_DUPLICATED_ENTRY, twice)
}

// TestStoresStayUpAfterDiskStall checks that no store is marked down because PD ignored heartbeats
// during a disk stall.
func TestStoresStayUpAfterDiskStall(t *testing.T) {
	t.Parallel()
	h := newMemberHarness(t)
	h.bootstrapCluster(4)
	line := "r1 [,) v1 c3 {s1:2,s2:3,s3:4} leader=1 term=5"
	require.Nil(t, h.sendRegionHeartbeat(line))
	h.startCall(allocID(1)) // this write waits for the disk
	require.NotEmpty(t, h.barriers)
	for range diskStallElections * electionTicks {
		h.step(world.Event{Kind: world.EventTimer, Token: raftTickToken})
	}
	require.NotZero(t, h.m.Term())
	require.False(t, h.m.Leads(), "the member would not notice a successor")
	for until := h.now.Add(h.cfg.StoreDownAfter); h.now < until; h.step() {
		h.now = h.now.Add(h.cfg.Tick)
	}
	for id := range uint64(4) {
		h.send(id+1, storeHeartbeat(id+1))
	}
	h.sync()
	for _, id := range []uint64{1, 2, 4} { // store 3 has not reported yet
		h.send(id, storeHeartbeat(id))
	}
	require.Nil(t, h.sendRegionHeartbeat(line))
	require.Empty(t, h.m.Operators())
}

// TestStoresStayUpAfterPause checks that no store is marked down when PD resumes from a pause
// longer than the store timeout and handles the queued heartbeats one by one.
func TestStoresStayUpAfterPause(t *testing.T) {
	t.Parallel()
	h := newMemberHarness(t)
	h.bootstrapCluster(4)
	line := "r1 [,) v1 c3 {s1:2,s2:3,s3:4} leader=1 term=5"
	require.Nil(t, h.sendRegionHeartbeat(line))
	h.now = h.now.Add(h.cfg.StoreDownAfter)
	for _, id := range []uint64{1, 2, 4} { // store 3 has not reported yet
		h.send(id, storeHeartbeat(id))
	}
	require.Nil(t, h.sendRegionHeartbeat(line))
	require.Empty(t, h.m.Operators())
	h.advance(h.cfg.StoreDownAfter, 1, 2, 4) // store 3 never reports again
	require.NotEmpty(t, h.m.Operators())
}
