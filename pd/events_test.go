package pd

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/event"
	"ordeal/world"
)

// TestMemberEvents checks that membership changes and leader transfers are published with the data
// that the invariants need.
func TestMemberEvents(t *testing.T) {
	t.Parallel()
	events := &Events{}
	changes := map[uint64]event.ConfChangeProposed{} // keyed by the resulting conf_ver
	applied := map[world.NodeID]uint64{}
	var transfers []event.LeaderTransferStarted
	event.On(&events.ConfChangeProposed, func(e event.ConfChangeProposed) {
		require.Greater(t, e.Index, e.Applied)
		require.NotZero(t, e.Applied)
		require.EqualValues(t, promoteLagMax, e.PromoteLagMax)
		changes[e.After.GetRegionEpoch().GetConfVer()] = e
	})
	event.On(&events.LeaderTransferStarted, func(e event.LeaderTransferStarted) { transfers = append(transfers, e) })
	event.On(&events.Applied, func(e event.Applied) { applied[e.Store] = e.Index })
	event.On(&events.RegionChanged, func(e event.RegionChanged) {
		if c, is := changes[e.Region.GetRegionEpoch().GetConfVer()]; is && applied[e.Store] != 0 {
			// otherwise the member started from a snapshot
			require.Equal(t, c.Index, applied[e.Store], "Applied must be published before the entry takes effect")
		}
	})
	d := newPDGroup(t, 3, func(c *Config) { c.Events = events })
	defer d.close()
	d.start(true)
	d.mustChangeMembers(addMember(3))
	require.True(t, d.w.RunWhile(func() bool { return len(changes) < 2 }, d.w.Now().Add(5*time.Second)))
	leader := d.awaitLeader(-1)
	term := d.members[leader].Term()
	d.mustChangeMembers(removeMember(leader))
	require.Len(t, changes, 3, "want three changes: add learner, promote, remove")
	require.Equal(t, event.LeaderTransferStarted{
		Store:   memberAddr(leader).Node,
		Region:  GroupID,
		Term:    term,
		Applied: transfers[0].Applied,
		Peer:    transfers[0].Peer,
	}, transfers[0])
	require.NotZero(t, transfers[0].Applied)
}

// TestHeartbeatEvents checks that region heartbeats are not published as events of PD's own Raft
// group.
func TestHeartbeatEvents(t *testing.T) {
	t.Parallel()
	events, heartbeats := &Events{}, 0
	event.On(&events.RegionHeartbeat, func(e event.RegionReported) { heartbeats++ })
	event.On(&events.RegionReported, func(e event.RegionReported) {
		t.Errorf("published as an event of PD's group: %v", e.Region)
	})
	h := newMemberHarness(t, func(c *Config) { c.Events = events })
	h.bootstrapCluster(1)
	h.call(heartbeat("r5000 [,) v2 c1 {s1:9000} leader=1 term=5"))
	require.Equal(t, 1, heartbeats)
}
