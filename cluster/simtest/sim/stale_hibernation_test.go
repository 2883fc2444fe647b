package sim

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/cluster"
	"ordeal/world"
	worldsim "ordeal/world/sim"
)

// TestHibernationOnStalledStore checks that a store whose disk is stalled does not notice a lost
// leader, and is not expected to until it processes messages again.
func TestHibernationOnStalledStore(t *testing.T) {
	t.Parallel()
	cfg := cluster.DefaultConfig()
	cfg.Stores, cfg.SplitKeys = 3, [][]byte{[]byte("m")}
	cfg.Store.HibernateTicks = 2
	cfg.Store.BarriersMax = 1
	cfg.PD.BusyPercent = 0 // PD puts the two leaders on different stores
	w := worldsim.New(worldsim.Config{
		Seed: 1,
		Net:  worldsim.NetConfig{LatencyMin: time.Millisecond, LatencyMax: time.Millisecond},
	})
	c, err := New(w, cfg)
	require.NoError(t, err)
	require.NoError(t, c.Start())
	// With a single barrier, stores drop messages, so PD's first leader transfer may have to wait
	// out a backoff.
	w.Run(w.Now().Add(30 * time.Second))
	hibernating, all := c.CountHibernating()
	require.Equal(t, all, hibernating)

	leader := c.Regions()[0].Leader
	stalled := leader%3 + 1
	if c.Regions()[1].Leader == stalled {
		stalled = stalled%3 + 1
	}
	require.NoError(t, w.InjectDiskFault(stalled, world.DiskFault{Stalls: true}))
	do(t, c, func(p world.Proc) {
		_, err := c.Client(p).Put([]byte("z"), []byte("z"))
		require.NoError(t, err)
	})
	_, err = c.Crash(leader)
	require.NoError(t, err)
	w.Run(w.Now().Add(5 * time.Second))
	orphans := func() (on []world.NodeID) {
		for _, p := range c.Peers(nil) {
			if p.Hibernating && p.LeaderStore == leader {
				on = append(on, p.Store)
			}
		}
		return on
	}
	require.Contains(t, orphans(), stalled)
	require.Contains(t, c.Down(), leader)
	require.Zero(t, c.ResponsiveFor(stalled))

	require.NoError(t, w.InjectDiskFault(stalled, world.DiskFault{}))
	w.Run(w.Now().Add(500 * time.Millisecond))
	require.NotContains(t, orphans(), stalled, "the end of a long stall wakes all peers")
	// The first tick wakes the peers, whose sync takes the only barrier and so stalls the store again.
	responsiveFor := c.ResponsiveFor(stalled)
	require.LessOrEqual(t, responsiveFor, 500*time.Millisecond, "time since the stall ended")
	require.GreaterOrEqual(t, responsiveFor, 490*time.Millisecond-cfg.Store.TickInterval)
	w.Run(w.Now().Add(2 * time.Second))
	require.Empty(t, orphans())
	require.NoError(t, w.Close())
}
