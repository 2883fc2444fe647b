package sim

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/cluster"
	"ordeal/internal/kv/engine"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
	"ordeal/world"
	worldsim "ordeal/world/sim"
)

// newLoadedCluster returns a quiescent cluster with some data.
func newLoadedCluster(t *testing.T) *Sim {
	t.Helper()
	w := worldsim.New(worldsim.Config{Seed: 1, Net: worldsim.DefaultNet(), CheckPayloads: true})
	t.Cleanup(func() { require.NoError(t, w.Close()) })
	cfg := cluster.DefaultConfig()
	cfg.Store.CapacityBytes = 1 << 40
	cfg.Stores = 3
	cfg.Clients = 1
	cfg.SplitKeys = [][]byte{[]byte("k5")}
	c, err := New(w, cfg)
	require.NoError(t, err)
	require.NoError(t, c.Start())
	do(t, c, func(p world.Proc) {
		for i := range 20 {
			_, err := c.Client(p).Put([]byte(fmt.Sprintf("k%d", i)), []byte("v"))
			require.NoError(t, err)
		}
	})
	require.Empty(t, c.WaitQuiescent(time.Minute))
	require.Empty(t, c.UnhealthyOn(3))
	return c
}

// replaceLostStore adds a new store in place of lost store n and waits until n is fully removed.
func replaceLostStore(t *testing.T, c *Sim, n world.NodeID) {
	t.Helper()
	require.Equal(t, []world.NodeID{n}, c.DestroyedStores())
	require.NotContains(t, c.Stores(), n)
	require.ErrorContains(t, c.Restart(n), "has lost its disk")
	require.ErrorContains(t, c.DestroyStore(n), "not found")
	d := c.Damages()
	require.Len(t, d, 1)
	require.True(t, d[0].Lost)
	require.False(t, d[0].Repaired)
	do(t, c, func(p world.Proc) {
		joined, err := c.Join(p)
		require.NoError(t, err)
		require.Equal(t, world.NodeID(4), joined)
		p.Sleep(time.Second)
		require.NoError(t, c.Decommission(p, n))
	})
	require.Contains(t, c.UnfinishedRemovals().String(), "has state offline in PD")
	end := c.World.Now().Add(2 * time.Minute)
	for !c.UnfinishedRemovals().IsEmpty() && c.World.Now() < end {
		c.World.Run(c.World.Now().Add(time.Second))
	}
	require.Empty(t, c.UnfinishedRemovals())
	require.Empty(t, c.WaitQuiescent(time.Minute))
	require.True(t, c.Damages()[0].Repaired)
	require.Len(t, c.Stores(), 3)
	do(t, c, func(p world.Proc) {
		kvs, _, err := c.Client(p).Scan([]byte("k"), nil, 1000)
		require.NoError(t, err)
		require.Len(t, kvs, 20)
	})
}

// TestLostStoreIsReplaced checks that a store with a new ID replaces one that lost its disk.
func TestLostStoreIsReplaced(t *testing.T) {
	t.Parallel()
	c := newLoadedCluster(t)
	require.NoError(t, c.DestroyStore(3))
	require.NotEmpty(t, c.UnhealthyOn(1))
	replaceLostStore(t, c, 3)
}

// TestWipedStoreIsRejected checks that a store with an empty disk and a used ID is rejected and
// never votes.
func TestWipedStoreIsRejected(t *testing.T) {
	t.Parallel()
	c := newLoadedCluster(t)
	require.NoError(t, c.WipeAndRestart(2))
	require.Equal(t, []target.WipedStore{{Store: 2}}, c.WipedStores())
	c.World.Run(c.World.Now().Add(20 * time.Second))
	require.True(t, c.Up(2))
	require.Contains(t, c.WipedStores()[0].Refused, "store 2 is registered with disk")
	require.Contains(t, c.WipedStores()[0].Refused, "it needs a new ID")
	require.Empty(t, c.store(2).store.Peers(), "the store must ignore messages from its former regions")
	require.NotEmpty(t, c.UnhealthyOn(1))

	// The store is still rejected after a restart.
	_, err := c.Crash(2)
	require.NoError(t, err)
	require.NoError(t, c.Restart(2))
	c.World.Run(c.World.Now().Add(5 * time.Second))
	require.Empty(t, c.store(2).store.Peers())
	require.NoError(t, c.DestroyStore(2))
	require.Empty(t, c.WipedStores())
	replaceLostStore(t, c, 2)
}

// TestWipedStoreWithCorruptLog checks that a wiped store whose log is then corrupted counts as
// lost only once.
func TestWipedStoreWithCorruptLog(t *testing.T) {
	t.Parallel()
	c := newLoadedCluster(t)
	require.NoError(t, c.WipeAndRestart(2))
	c.World.Run(c.World.Now().Add(time.Second))
	_, refused, err := c.CorruptLog(2, 0)
	require.NoError(t, err)
	require.NotEmpty(t, refused)
	require.Empty(t, c.WipedStores())
	replaceLostStore(t, c, 2)
}

// TestCorruptLogPreventsRestart checks that a store with a corrupt log refuses to start and is
// replaced like any lost store.
func TestCorruptLogPreventsRestart(t *testing.T) {
	t.Parallel()
	c := newLoadedCluster(t)
	what, refused, err := c.CorruptLog(3, 77_777)
	require.NoError(t, err)
	require.Contains(t, what, "corrupted record")
	require.Contains(t, refused, "s3: open simulated disk")
	require.Contains(t, refused, "acknowledged writes were lost")
	replaceLostStore(t, c, 3)
}

// TestFailedDiskCountsAsLost checks that other faults do not rely on the replicas of a store whose
// disk has failed, even while the store still appears healthy.
func TestFailedDiskCountsAsLost(t *testing.T) {
	t.Parallel()
	c := newLoadedCluster(t)
	require.NoError(t, c.FailDisk(3))
	require.True(t, c.Up(3))
	require.Empty(t, c.UnhealthyOn(1))
	do(t, c, func(p world.Proc) {
		for _, other := range []fault.Fault{
			catalog.Wipe{Nodes: fault.Store(1)},
			catalog.ConfChange{Kind: catalog.RemoveReplica},
			catalog.ConfChange{Kind: catalog.ShrinkRegion},
		} {
			r, err := nemesis.Apply(p, c, other)
			require.NoError(t, err)
			require.Contains(t, r.Skipped, "s3", "%v", other)
		}
	})
	_, err := c.RestartFailed(3)
	require.NoError(t, err)
	replaceLostStore(t, c, 3)
}

// TestDiskFailures checks that a store with a full or unreadable disk crashes with the right
// reason, and restarts with all its data once the disk is healed.
func TestDiskFailures(t *testing.T) {
	t.Parallel()
	for fault, point := range map[world.DiskFault]string{
		{Full: true}:       engine.DiskFull,
		{Unreadable: true}: engine.DiskUnreadable,
	} {
		c := newLoadedCluster(t)
		var points []string
		c.World.OnCrash(func(n world.NodeID, crash *world.Crash) {
			require.Equal(t, world.NodeID(1), n)
			points = append(points, crash.Point)
		})
		_, err := c.Crash(1)
		require.NoError(t, err)
		require.NoError(t, c.Restart(1))
		require.NoError(t, c.InjectDiskFault(1, fault))
		do(t, c, func(p world.Proc) {
			for i := range 200 {
				_, _ = c.Client(p).Put([]byte(fmt.Sprintf("k%d", i%20)), []byte("w"))
				_, _, _ = c.Client(p).Scan([]byte("k"), nil, 100)
			}
		})
		if fault.Full {
			require.Equal(t, []string{point}, points)
			require.ErrorContains(t, c.Restart(1), "no space left on device")
		}
		require.NoError(t, c.InjectDiskFault(1, world.DiskFault{}))
		touched := c.DiskOperationsAffected(1)
		if !c.Up(1) {
			require.NoError(t, c.Restart(1))
			require.Positive(t, touched)
			require.Equal(t, point, points[0])
		}
		require.Empty(t, c.WaitQuiescent(time.Minute))
	}
	require.ErrorContains(t, newLoadedCluster(t).InjectDiskFault(77, world.DiskFault{Full: true}), "has no disk")
}

// TestDiskNearlyFull checks that a store that is low on space rejects writes, reports this to PD,
// and still serves other requests.
func TestDiskNearlyFull(t *testing.T) {
	t.Parallel()
	c := newLoadedCluster(t)
	for _, n := range c.Stores() {
		require.NoError(t, c.InjectDiskFault(n, world.DiskFault{Low: true}))
	}
	c.World.Run(c.World.Now().Add(3 * time.Second))
	for _, s := range c.PD().Stores() {
		require.True(t, s.IsLowSpace(), "%v", s.String())
	}
	do(t, c, func(p world.Proc) {
		cl := c.Client(p)
		_, err := cl.Put([]byte("k1"), []byte("w"))
		require.ErrorContains(t, err, "disk is nearly full")
		v, ok, _, err := cl.Get([]byte("k1"))
		require.NoError(t, err)
		require.True(t, ok)
		require.Equal(t, "v", string(v))
		_, err = cl.Delete([]byte("k1"))
		require.NoError(t, err)
	})
	require.Positive(t, xslices.Sum(c.Stores(), c.DiskOperationsAffected))
	for _, n := range c.Stores() {
		require.NoError(t, c.InjectDiskFault(n, world.DiskFault{}))
	}
	c.World.Run(c.World.Now().Add(3 * time.Second))
	do(t, c, func(p world.Proc) {
		_, err := c.Client(p).Put([]byte("k1"), []byte("w"))
		require.NoError(t, err)
	})
}

// TestUnregisteredStoreIsUnhealthy checks that a store's disk cannot be destroyed before the store
// has registered with PD, because PD could not remove it.
func TestUnregisteredStoreIsUnhealthy(t *testing.T) {
	t.Parallel()
	c := newLoadedCluster(t)
	n, err := c.AddEmptyStore()
	require.NoError(t, err)
	require.Contains(t, c.UnhealthyOn(n), "s4 has not registered with PD yet")
	c.World.Run(c.World.Now().Add(5 * time.Second))
	require.Empty(t, c.UnhealthyOn(n))
}

// TestInspectUnreadableDisk checks that the test harness can inspect a store while its disk
// returns read errors.
func TestInspectUnreadableDisk(t *testing.T) {
	t.Parallel()
	c := newLoadedCluster(t)
	do(t, c, func(p world.Proc) {
		for i := range 40 { // more blocks than are read at startup
			_, err := c.Client(p).Put([]byte(fmt.Sprintf("k%d", i)), make([]byte, 8<<10))
			require.NoError(t, err)
		}
	})
	for range 2 { // the first restart flushes the log to a table
		_, err := c.Crash(1)
		require.NoError(t, err)
		require.NoError(t, c.Restart(1))
	}
	require.NoError(t, c.InjectDiskFault(1, world.DiskFault{Unreadable: true}))
	require.Contains(t, c.removalBlocker(1, nil), "has 2 peers")
}
