package sim

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/cluster"
	"ordeal/world"
	worldsim "ordeal/world/sim"
)

// TestSimStartsAndServes checks that a cluster of eight regions serves puts, gets and a scan, and
// then becomes quiescent.
func TestSimStartsAndServes(t *testing.T) {
	t.Parallel()
	net := worldsim.DefaultNet()
	net.Loss = 0 // with message loss, a write's outcome may be unknown
	w := worldsim.New(worldsim.Config{Seed: 1, Net: net, CheckPayloads: true})
	defer w.Close()
	cfg := cluster.DefaultConfig()
	cfg.Clients = 1
	for i := 1; i < 8; i++ {
		cfg.SplitKeys = append(cfg.SplitKeys, []byte(fmt.Sprintf("k%d", i)))
	}
	c, err := New(w, cfg)
	require.NoError(t, err)
	require.NoError(t, c.Start())
	t.Logf("ready at %v, %d events", w.Now(), w.Events())
	for _, r := range c.Regions() {
		t.Logf("%+v", r)
	}
	done := false
	w.Go(cluster.FirstClient, "c0", func(p world.Proc) {
		cl := c.Client(p)
		for i := range 100 {
			key := []byte(fmt.Sprintf("k%d-%d", i%10, i))
			_, err := cl.Put(key, []byte{byte(i)})
			require.NoError(t, err)
			v, ok, _, err := cl.Get(key)
			require.NoError(t, err)
			require.True(t, ok)
			require.Equal(t, []byte{byte(i)}, v)
		}
		kvs, _, err := cl.Scan([]byte("k"), nil, 1000)
		require.NoError(t, err)
		require.Len(t, kvs, 100)
		done = true
	})
	require.True(t, w.RunWhile(func() bool { return !done }, w.Now().Add(30*time.Second)))
	require.Empty(t, c.WaitQuiescent(10*time.Second))
	for _, r := range c.Replicas() {
		t.Logf("%+v", r)
	}
}

// TestStartWaitsForReplication checks that Start waits for full replication even if there is
// nothing to split.
func TestStartWaitsForReplication(t *testing.T) {
	t.Parallel()
	for seed := range uint64(5) {
		w := worldsim.New(worldsim.Config{Seed: seed + 1, Net: worldsim.DefaultNet()})
		cfg := cluster.DefaultConfig()
		cfg.SplitKeys = nil
		c, err := New(w, cfg)
		require.NoError(t, err)
		require.NoError(t, c.Start())
		regions := c.Regions()
		require.Len(t, regions, 1)
		require.Len(t, regions[0].Peers, cfg.Replicas)
		require.NoError(t, w.Close())
	}
}
