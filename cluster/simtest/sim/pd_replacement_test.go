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

// TestEveryPDMemberIsReplaced replaces every PD member, each while another is down, and checks that
// stores and clients find the new members.
func TestEveryPDMemberIsReplaced(t *testing.T) {
	t.Parallel()
	cfg := cluster.DefaultConfig()
	cfg.Stores = 3
	cfg.PDs = 3
	w := worldsim.New(worldsim.Config{Seed: 1, Net: worldsim.DefaultNet(), Disk: worldsim.DefaultDisk()})
	c, err := New(w, cfg)
	require.NoError(t, err)
	require.NoError(t, c.Start())
	for i, old := range c.PDs() {
		down := c.PDs()[1]
		if down == old {
			down = c.PDs()[2]
		}
		do(t, c, func(p world.Proc) {
			_, err := c.Crash(down)
			require.NoError(t, err)
			added, _, err := c.ReplacePDMember(p, old)
			require.NoError(t, err)
			require.Equal(t, cluster.PDNode+3+world.NodeID(i), added)
			require.NoError(t, c.Restart(down))
			require.Empty(t, c.FinishPDReplacement(p, 20*time.Second))
		})
		require.NotContains(t, c.PDs(), old)
	}
	require.Equal(t, []world.NodeID{cluster.PDNode + 3, cluster.PDNode + 4, cluster.PDNode + 5}, c.PDs())
	w.Run(w.Now().Add(5 * time.Second))
	require.Len(t, c.Retired(), 3)
	for _, m := range c.Retired() {
		require.True(t, m.Removed())
	}
	// A split makes a store request IDs from PD.
	do(t, c, func(p world.Proc) {
		_, err := c.Client(p).Split([]byte("m"))
		require.NoError(t, err)
	})
	require.Empty(t, c.WaitQuiescent(time.Minute))
	require.NoError(t, w.Close())
}

// TestStrandedPDMember checks that a member that missed the replacement of all members is stranded
// only when the last member that it knows has stopped.
func TestStrandedPDMember(t *testing.T) {
	t.Parallel()
	cfg := cluster.DefaultConfig()
	cfg.Stores = 3
	cfg.PDs = 3
	w := worldsim.New(worldsim.Config{Seed: 1, Net: worldsim.DefaultNet(), Disk: worldsim.DefaultDisk()})
	c, err := New(w, cfg)
	require.NoError(t, err)
	require.NoError(t, c.Start())
	first := slices.Clone(c.PDs())
	late := c.PDMember(first[0])
	for n := cluster.PDNode + 1; n < cluster.PDNode+6; n++ {
		c.Cut(n, first[0])
		c.Cut(first[0], n)
	}
	for _, old := range first {
		do(t, c, func(p world.Proc) {
			_, _, err := c.ReplacePDMember(p, old)
			require.NoError(t, err)
			require.Empty(t, c.FinishPDReplacement(p, 20*time.Second))
		})
		w.Run(w.Now().Add(5 * time.Second))
		require.False(t, c.IsStranded(late))
	}
	for _, n := range first[1:] {
		require.False(t, c.IsStranded(late))
		_, err := c.Crash(n)
		require.NoError(t, err)
	}
	c.HealNetwork()
	w.Run(w.Now().Add(20 * time.Second))
	require.False(t, late.Removed())
	require.True(t, c.IsStranded(late))
	require.NoError(t, w.Close())
}

// TestStrandedClientIsReconfigured checks that a workload's client is served again after all members
// of PD that it knows have been replaced and stopped.
func TestStrandedClientIsReconfigured(t *testing.T) {
	t.Parallel()
	cfg := cluster.DefaultConfig()
	cfg.Stores = 3
	cfg.PDs = 3
	w := worldsim.New(worldsim.Config{Seed: 1, Net: worldsim.DefaultNet(), Disk: worldsim.DefaultDisk()})
	c, err := New(w, cfg)
	require.NoError(t, err)
	require.NoError(t, c.Start())
	do(t, c, func(p world.Proc) {
		plain, ofWorkload := c.Client(p), c.InterruptibleClient(p)
		for _, old := range slices.Clone(c.PDs()) {
			_, _, err := c.ReplacePDMember(p, old)
			require.NoError(t, err)
			require.Empty(t, c.FinishPDReplacement(p, 20*time.Second))
			_, err = c.Crash(old)
			require.NoError(t, err)
		}
		_, err = plain.AllocID()
		require.Error(t, err, "a client cannot find the new members by itself")
		_, err = ofWorkload.AllocID()
		require.NoError(t, err)
	})
	require.NoError(t, w.Close())
}
