package pd

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/pd/internal/pdtest"
	"ordeal/world"
)

// requestedHeartbeats returns, by store, the regions whose heartbeats were requested since the last
// call.
func (h *memberHarness) requestedHeartbeats(stores ...uint64) map[uint64][]uint64 {
	regions := map[uint64][]uint64{}
	for _, id := range stores {
		for _, m := range h.messages[storeAddr(id)] {
			if hb := m.GetRegionHeartbeat(); hb != nil {
				regions[id] = append(regions[id], hb.GetRegionId())
			}
		}
		delete(h.messages, storeAddr(id))
	}
	return regions
}

func TestHeartbeatRequestedFromHibernatingRegion(t *testing.T) {
	t.Parallel()
	h := newMemberHarness(t)
	h.bootstrapCluster(4)
	const line = "r1 [,) v1 c3 {s1:2,s2:3,s3:4} leader=1 term=5"
	require.Nil(t, h.sendRegionHeartbeat(line))
	h.advance(9*time.Second, 1, 2, 4)
	require.Empty(t, h.requestedHeartbeats(1, 2, 3, 4), "a region without an operator may stay hibernated")

	// Store 3 is now down. The region's operator must not wait for the next regular heartbeat.
	h.advance(2*time.Second, 1, 2, 4)
	require.Len(t, h.m.Operators(), 1)
	requested := h.requestedHeartbeats(1, 2, 3, 4)
	require.Subset(t, []uint64{1}, requested[1])
	require.NotEmpty(t, requested[1])
	require.Len(t, requested, 1)
	require.Equal(t, "r1 v1 c3 to s1:2: AddLearnerNode s4:1001", pdtest.FormatCommand(h.sendRegionHeartbeat(line)))
}

func TestHeartbeatRequestedFromSuccessorOfDeadLeader(t *testing.T) {
	t.Parallel()
	h := newMemberHarness(t)
	h.bootstrapCluster(3)
	require.Nil(t, h.sendRegionHeartbeat("r1 [,) v1 c3 {s1:2,s2:3,s3:4} leader=1 term=5"))
	h.advance(h.cfg.StoreDisconnectAfter, 2, 3)
	require.Len(t, h.requestedHeartbeats(2, 3), 2)
}

func TestHeartbeatRequestedBeforeStoreIsRemoved(t *testing.T) {
	t.Parallel()
	h := newMemberHarness(t)
	h.bootstrapCluster(4)
	require.Nil(t, h.sendRegionHeartbeat("r1 [,) v1 c3 {s1:2,s2:3,s3:4} leader=1 term=5"))
	h.advance(time.Second, 1, 2, 3, 4)
	require.NoError(t, h.m.removeStore(&ordealpb.RemoveStoreRequest{StoreId: 4}))
	h.advance(h.cfg.ScheduleEvery, 1, 2, 3, 4)
	require.Equal(t, map[uint64][]uint64{1: {1}}, h.requestedHeartbeats(1, 2, 3, 4))
}

func TestHeartbeatRequestedAfterRestart(t *testing.T) {
	t.Parallel()
	h := newMemberHarness(t)
	h.bootstrapCluster(3)
	const line = "r1 [,) v1 c3 {s1:2,s2:3,s3:4} leader=2 term=5"
	require.Nil(t, h.sendRegionHeartbeat(line))
	h.advance(time.Second, 1, 2, 3)
	h.crash(0)
	h.advance(time.Second, 1, 3)
	requested := h.requestedHeartbeats(1, 2, 3)
	require.NotEmpty(t, requested[1])
	require.NotEmpty(t, requested[3])
	require.Empty(t, requested[2], "the address of store 2 is not known yet")
	h.advance(time.Second, 2)
	require.NotEmpty(t, h.requestedHeartbeats(1, 2, 3)[2])
	require.Nil(t, h.sendRegionHeartbeat(line))
	h.advance(time.Second, 1, 2, 3)
	require.Empty(t, h.requestedHeartbeats(1, 2, 3))
}

func TestDisconnectedStoresGetMemberList(t *testing.T) {
	t.Parallel()
	h := newMemberHarness(t)
	h.bootstrapCluster(3)
	announcedVersion := func(id uint64) (version uint64) {
		for _, m := range h.messages[storeAddr(id)] {
			version = max(version, m.GetPdMembers().GetVersion())
		}
		return version
	}
	h.advance(2*h.cfg.StoreDisconnectAfter, 1, 2)
	require.Zero(t, announcedVersion(3), "an unchanged membership must not be announced")

	// The other members have been replaced, and the new leader has no heartbeat from store 3.
	h.m.rep.members = &ordealpb.PDMembers{Version: 5, LastId: 100, Members: []*ordealpb.PDMember{{Id: 100}}}
	h.m.rep.quorum.durableVersion = 5
	h.m.storeAddrs = map[uint64]world.Addr{}
	h.advance(h.cfg.ScheduleEvery)
	require.Equal(t, uint64(5), announcedVersion(3))
	require.Zero(t, announcedVersion(1), "a live store gets the list in heartbeat responses instead")
}
