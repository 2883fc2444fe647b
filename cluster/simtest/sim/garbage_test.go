package sim

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/cluster"
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/region"
	"ordeal/system/kvclient"
	"ordeal/system/mvcc"
	"ordeal/world"
	worldsim "ordeal/world/sim"
)

// TestOldVersionsAreCollected checks that after repeated writes, deletes and a split, garbage
// collection leaves only readable versions on every replica.
func TestOldVersionsAreCollected(t *testing.T) {
	t.Parallel()
	w := worldsim.New(worldsim.Config{Seed: 1, Net: worldsim.DefaultNet(), CheckPayloads: true})
	defer w.Close()
	cfg := cluster.DefaultConfig()
	cfg.Clients = 1
	cfg.Stores = 3
	cfg.Store.Txn = true
	cfg.SplitKeys = [][]byte{mvcc.Encode([]byte("k3"))}
	records := map[world.NodeID]map[string]bool{1: {}, 2: {}, 3: {}}
	cfg.Store.Events = &event.Bus{}
	event.On(&cfg.Store.Events.Wrote, func(e event.Wrote) { records[e.Store][string(e.Key)] = true })
	event.On(&cfg.Store.Events.Deleted, func(e event.Deleted) {
		for k := range records[e.Store] {
			if region.InRange([]byte(k), e.Start, e.End) {
				delete(records[e.Store], k)
			}
		}
	})
	c, err := New(w, cfg)
	require.NoError(t, err)
	require.NoError(t, c.Start())
	done := false
	w.Go(cluster.FirstClient, "c0", func(p world.Proc) {
		defer func() { done = true }()
		all := kvclient.New(p, cfg.PDAddrs(), kvclient.Options{})
		txn := all.Txn()
		for i := range 200 {
			key := fmt.Appendf(nil, "k%d", i%10)
			_, err := txn.Put(key, fmt.Append(nil, i))
			require.NoError(t, err)
			if i%20 == 19 {
				_, err := txn.Delete(key)
				require.NoError(t, err)
				require.NoError(t, all.CollectGarbage(time.Second))
			}
		}
		p.Sleep(2 * time.Second)
		_, err := kvclient.New(p, cfg.PDAddrs(), kvclient.Options{}).Split(mvcc.Encode([]byte("k6")))
		require.NoError(t, err, "split through a second client, so that the first has a stale cache")
		for range 3 { // advance the safe point, collect, find nothing
			require.NoError(t, all.CollectGarbage(time.Second))
		}
		pairs, _, err := txn.Scan(nil, nil, 100)
		require.NoError(t, err)
		require.Len(t, pairs, 9)
		_, _, err = txn.At(1).Scan(nil, nil, 100)
		require.ErrorIs(t, err, kvclient.ErrNotExecuted, "old versions must be gone")
	})
	require.True(t, w.RunWhile(func() bool { return !done }, w.Now().Add(300*time.Second)))
	require.Empty(t, c.WaitQuiescent(10*time.Second))
	for store, left := range records {
		require.Len(t, left, 9*2, "want one state and one version per key on store %d", store)
	}
}

// TestCollectionWakesOnlyRegionsWithGarbage checks that collections leave the other regions
// hibernating.
func TestCollectionWakesOnlyRegionsWithGarbage(t *testing.T) {
	t.Parallel()
	net := worldsim.DefaultNet()
	net.Loss = 0
	w := worldsim.New(worldsim.Config{Seed: 1, Net: net})
	defer w.Close()
	cfg := cluster.DefaultConfig()
	cfg.Stores = 3
	cfg.Store.Txn = true
	cfg.PD.Schedulers = nil
	const regions = 10
	key := func(i int) []byte { return fmt.Appendf(nil, "k%d", i) }
	for i := 1; i < regions; i++ {
		cfg.SplitKeys = append(cfg.SplitKeys, mvcc.Encode(key(i)))
	}
	woken, collected := map[uint64]bool{}, map[uint64]bool{}
	cfg.Store.Events = &event.Bus{}
	event.On(&cfg.Store.Events.Woke, func(e event.Hibernation) { woken[e.Region] = true })
	event.On(&cfg.Store.Events.GarbageRemoved, func(e event.GarbageRemoved) { collected[e.Region] = true })
	c, err := New(w, cfg)
	require.NoError(t, err)
	require.NoError(t, c.Start())

	done := false
	w.Go(cluster.FirstClient, "c0", func(p world.Proc) {
		defer func() { done = true }()
		client := kvclient.New(p, cfg.PDAddrs(), kvclient.Options{})
		for i := range regions {
			_, err := client.Txn().Put(key(i), []byte("kept"))
			require.NoError(t, err)
		}
		collect := func() {
			p.Sleep(3 * time.Second) // the regions hibernate
			clear(woken)
			clear(collected)
			for range 2 { // advance the safe point, and collect
				require.NoError(t, client.CollectGarbage(time.Second))
			}
		}
		collect()
		collect()
		require.Empty(t, woken)

		_, err := client.Txn().Put(key(3), []byte("replaced"))
		require.NoError(t, err)
		r, _, err := client.LocateRegion(mvcc.Encode(key(3)))
		require.NoError(t, err)
		collect()
		require.Equal(t, map[uint64]bool{r.GetId(): true}, woken)
		require.Equal(t, woken, collected)
	})
	require.True(t, w.RunWhile(func() bool { return !done }, w.Now().Add(time.Minute)))
}
