package sim

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/cluster"
	"ordeal/world"
	worldsim "ordeal/world/sim"
)

// TestRemovePDMembers checks that PD accepts safe member removals, refuses unsafe ones, and
// returns to full size.
func TestRemovePDMembers(t *testing.T) {
	t.Parallel()
	cfg := cluster.DefaultConfig()
	cfg.Stores = 3
	cfg.PDs = 3
	w := worldsim.New(worldsim.Config{Seed: 1, Net: worldsim.DefaultNet(), Disk: worldsim.DefaultDisk()})
	c, err := New(w, cfg)
	require.NoError(t, err)
	require.NoError(t, c.Start())
	others := slices.DeleteFunc(slices.Clone(c.PDs()), func(n world.NodeID) bool { return n == c.PDLeader() })
	do(t, c, func(p world.Proc) {
		why, err := c.WipePD(others[1])
		require.NoError(t, err)
		require.Empty(t, why)
		left, why := c.RemovePDMembers(p, others[:1])
		require.Zero(t, left)
		require.Contains(t, why, "no majority: only")
		left, _ = c.RemovePDMembers(p, others[1:])
		require.Equal(t, 1, left)
		left, _ = c.RemovePDMembers(p, []world.NodeID{c.PDLeader()})
		require.Equal(t, 1, left)
	})
	require.Len(t, c.PDs(), 1)
	do(t, c, func(p world.Proc) {
		added, why, err := c.ReplacePDMember(p, c.PDs()[0])
		require.NoError(t, err)
		require.Empty(t, why)
		require.NotZero(t, added)
	})
	require.Len(t, c.PDs(), 2, "one member joins and none leaves")
	require.True(t, c.NeedsPDRepair())
	do(t, c, func(p world.Proc) { require.Empty(t, c.RestorePDMembership(p, 20*time.Second)) })
	require.False(t, c.NeedsPDRepair())
	require.Len(t, c.PDs(), 3)
	w.Run(w.Now().Add(5 * time.Second))
	require.Len(t, c.Retired(), 1, "the member without a disk is not retired")
	require.True(t, c.Retired()[0].Removed())
	require.NoError(t, w.Close())
}
