package state

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/proto/metapb"
	"ordeal/pd/core"
	"ordeal/world"
)

// TestPlacementChecksNewLeaders checks that a new PD leader must not consider stores down for
// heartbeats missed before its election.
func TestPlacementChecksNewLeaders(t *testing.T) {
	t.Parallel()
	snapshotWith := func(lastHeartbeat world.Time) *core.Snapshot {
		c := core.NewCluster(core.Liveness{DisconnectAfter: time.Second, DownAfter: time.Minute})
		require.NoError(t, c.PutStore(&metapb.Store{Id: 1, Address: "a"}, lastHeartbeat))
		return c.View(world.Time(time.Hour))
	}
	p := newPlacement(func() world.Time { return world.Time(time.Hour) })
	p.onNewLeader(snapshotWith(world.Time(time.Hour)))
	require.Empty(t, p.violations)
	p.onNewLeader(snapshotWith(0))
	require.Len(t, p.violations, 1)
	require.Equal(t, checkNewPDLeader.Title, p.violations[0].Check)
	require.EqualValues(t, "a new leader considers s1 down before it could receive a heartbeat",
		p.violations[0].Message)
}
