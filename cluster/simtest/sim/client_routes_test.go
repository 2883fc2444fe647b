package sim

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/cluster"
	"ordeal/workloads"
	"ordeal/world"
	worldsim "ordeal/world/sim"
)

// TestRouteDeterminesTheStore checks that nothing but its route selects the store of a read, so
// that a script can repeat it.
func TestRouteDeterminesTheStore(t *testing.T) {
	t.Parallel()
	w := worldsim.New(worldsim.Config{Seed: 1, Net: worldsim.ReliableNet()})
	defer w.Close()
	cfg := cluster.DefaultConfig()
	cfg.Clients = 1
	cfg.SplitKeys = nil
	c, err := New(w, cfg)
	require.NoError(t, err)
	require.NoError(t, c.Start())

	var named, picked []world.NodeID
	running := true
	w.Go(cluster.FirstClient, "c0", func(p world.Proc) {
		defer func() { running = false }()
		r := &router{sim: c, client: c.Client(p)}
		servedBy := func(route workloads.Route) world.NodeID {
			route.Key = "k"
			route.FollowerRead = true
			r.Route(route)
			_, _, _, err := r.client.Get([]byte(route.Key))
			require.NoError(t, err)
			return world.NodeID(r.client.ServedBy())
		}
		for pick := range uint32(2 * cfg.Replicas) {
			picked = append(picked, servedBy(workloads.Route{AnyReplica: true, Pick: pick}))
		}
		for _, n := range picked {
			named = append(named, servedBy(workloads.Route{Node: n}))
		}
	})
	require.True(t, w.RunWhile(func() bool { return running }, w.Now().Add(time.Minute)))
	var stores []world.NodeID
	for _, peer := range c.Regions()[0].Peers {
		stores = append(stores, peer.Store)
	}
	require.ElementsMatch(t, stores, picked[:cfg.Replicas])
	require.Equal(t, picked[:cfg.Replicas], picked[cfg.Replicas:])
	require.Equal(t, picked, named)
}
