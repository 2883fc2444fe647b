package sim

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/cluster"
	"ordeal/world"
	worldsim "ordeal/world/sim"
)

// TestAbandonedConfChange checks that a region is unhealthy while a membership change is in
// the leader's log and may still take effect, even though the client that requested it has given
// up.
func TestAbandonedConfChange(t *testing.T) {
	t.Parallel()
	w := worldsim.New(worldsim.Config{Seed: 1, Net: worldsim.DefaultNet(), CheckPayloads: true})
	defer w.Close()
	cfg := cluster.DefaultConfig()
	cfg.Clients = 1
	cfg.Stores = 5
	cfg.Replicas = 3
	cfg.SplitKeys = nil
	c, err := New(w, cfg)
	require.NoError(t, err)
	require.NoError(t, c.Start())
	ready := func() bool {
		rs := c.Regions()
		return len(rs) == 1 && len(rs[0].Peers) == cfg.Replicas && c.Unhealthy()[rs[0].ID] == ""
	}
	require.True(t, w.RunWhile(func() bool { return !ready() }, w.Now().Add(20*time.Second)))
	r := c.Regions()[0]
	for _, s := range c.Stores() {
		if s != r.Leader {
			c.Cut(r.Leader, s)
		}
	}
	asked := false
	w.Go(cluster.FirstClient, "c0", func(p world.Proc) {
		for _, m := range r.Peers {
			if m.Store != r.Leader {
				require.Error(t, c.RemovePeer(p, r.ID, m.Store))
				break
			}
		}
		asked = true
	})
	require.True(t, w.RunWhile(func() bool { return !asked }, w.Now().Add(10*time.Second)))
	require.Equal(t, "membership change pending", c.Unhealthy()[r.ID])
	c.HealNetwork()
	require.True(t, w.RunWhile(func() bool { return c.Unhealthy()[r.ID] != "" }, w.Now().Add(20*time.Second)))
}
