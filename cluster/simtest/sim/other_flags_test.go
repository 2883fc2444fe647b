package sim

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/cluster"
	"ordeal/internal/kv/setting"
	"ordeal/internal/kv/version"
	"ordeal/system/kvclient"
	"ordeal/world"
)

// TestSettingsOutliveFlags upgrades nodes with different flags, changes a setting, and then starts
// all nodes with other flags, also to rebuild PD.
func TestSettingsOutliveFlags(t *testing.T) {
	t.Parallel()
	c := newMixedCluster(t)
	flags := func(n world.NodeID, change func(*cluster.Config)) {
		c.changes[n] = []cluster.Change{{Apply: func(cfg *cluster.Config) (from, to any) {
			change(cfg)
			return nil, nil
		}}}
	}
	pds := c.PDs()
	flags(pds[0], func(cfg *cluster.Config) { cfg.PD.GCLifeTime = time.Minute })
	flags(pds[1], func(cfg *cluster.Config) { cfg.PD.GCLifeTime = 24 * time.Hour })
	flags(pds[2], func(cfg *cluster.Config) { cfg.PD.OperatorsMax = 7 })
	flags(2, func(cfg *cluster.Config) { cfg.Store.ClockDrift = 0.5 })
	flags(3, func(cfg *cluster.Config) { cfg.Store.RegionSplitBytes = 1 << 30 })
	c.roll(version.Supported(), c.nodes()...)

	want := cluster.DefaultConfig().PD.Settings
	want.GCLifeTime = 24 * time.Hour
	want.OperatorsMax = 7
	want.Stores.ClockDrift = 0.5
	want.Stores.RegionSplitBytes = 1 << 30
	require.Equal(t, want.Values(), c.PD().StoredSettings())

	want.Stores.RegionSplitKeys = 4
	c.call(func(client *kvclient.Client) error {
		_, _, err := client.Settings(setting.Values{"store.region-split-keys": "4"})
		return err
	})
	c.runFor(upgradeTime)
	c.call(func(client *kvclient.Client) error { // wakes the region
		_, err := client.Put([]byte("0"), []byte("v"))
		return err
	})
	c.runFor(upgradeTime)
	require.Greater(t, len(c.Regions()), 1, "the stores must apply the new threshold")

	require.NoError(t, c.LosePD(0 /* spared */))
	for _, n := range slices.Concat(c.Stores(), pds) {
		c.changes[n] = []cluster.Change{c.changeFlags(n, lowestSettings(), "lowest")}
		require.NoError(t, c.restartAs(n, version.Supported()))
	}
	for _, s := range c.allStores() {
		applied, _ := s.store.Settings()
		require.Equal(t, want.Stores, applied, "before any message from PD")
	}
	c.runFor(2 * upgradeTime)
	require.Equal(t, want.Values(), c.PD().Settings().Values())
}

// TestHibernatingRegionOwesNoScan lowers the split limit below the size of a hibernating region.
func TestHibernatingRegionOwesNoScan(t *testing.T) {
	t.Parallel()
	c := newMixedCluster(t)
	c.roll(version.Supported(), c.nodes()...)
	put := func(key byte) {
		c.call(func(client *kvclient.Client) error {
			_, err := client.Put([]byte{key}, []byte("v"))
			return err
		})
	}
	for key := range byte(10) {
		put('a' + key)
	}
	c.runFor(2 * upgradeTime)
	c.call(func(client *kvclient.Client) error {
		_, _, err := client.Settings(setting.Values{"store.region-split-keys": "4"})
		return err
	})
	c.runFor(upgradeTime)
	hibernating, all := c.CountHibernating()
	require.Equal(t, all, hibernating)
	require.Len(t, c.Regions(), 1)
	require.Zero(t, c.UnfinishedSizeChecks())

	put('a')
	c.runFor(upgradeTime)
	require.Greater(t, len(c.Regions()), 1, "the region must split once it wakes")
}
