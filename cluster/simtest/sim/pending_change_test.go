package sim

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/cluster"
	"ordeal/world"
)

// TestInFlightConfChange checks that a region is unhealthy, so that no other replica may be
// damaged, while a command to remove a replica is in flight. It stays unhealthy for a while after
// the command fails, because the command may reach the leader late.
func TestInFlightConfChange(t *testing.T) {
	t.Parallel()
	c := newLoadedCluster(t)
	region := c.Regions()[0]
	begun := c.World.Now()
	c.World.Go(cluster.SetupNode, "change", func(p world.Proc) {
		require.Error(t, c.RemovePeer(p, region.ID, 9))
		require.Contains(t, c.UnhealthyOn(2), "membership change pending")
		for _, s := range []world.NodeID{1, 2, 3} {
			c.Cut(cluster.SetupNode, s)
		}
		require.Error(t, c.RemovePeer(p, region.ID, 3))
	})
	c.World.Run(begun.Add(adminTimeout / 2))
	require.Contains(t, c.UnhealthyOn(1), "membership change pending")
	c.World.Run(begun.Add(adminTimeout + confChangeGracePeriod/2))
	require.Contains(t, c.UnhealthyOn(1), "membership change pending")
	require.Len(t, c.Regions()[0].Peers, 3)
	c.World.Run(begun.Add(adminTimeout + confChangeGracePeriod))
	require.Empty(t, c.UnhealthyOn(1))
}
