package schedule_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/proto/metapb"
	"ordeal/pd/core"
)

// settle runs the model until no operator has run for a few ticks, and calls check after each tick.
func (m *model) settle(t *testing.T, check func()) {
	const idleTicks = 3
	for idle := 0; idle < idleTicks; idle++ {
		_, err := m.tick()
		require.NoError(t, err)
		require.Less(t, m.ticks, 1000, "regions are still moving")
		check()
		if len(m.ctl.Operators()) > 0 {
			idle = 0
		}
	}
}

// requireFilled checks that the stores from the given ID have received close to their share of data
// and leaders, and that at most 5% more than their data was moved.
func (m *model) requireFilled(t *testing.T, firstNew uint64) {
	stores := m.cluster.Stores(m.now)
	var total, received uint64
	for _, s := range stores {
		total += s.Counts.Size
	}
	for _, s := range stores[firstNew-1:] {
		received += s.Counts.Size
		require.Greater(t, s.Counts.Size, total/m.stores*3/4, "%s", &s)
		require.GreaterOrEqual(t, s.Counts.Leaders, m.cluster.RegionCount()/len(stores)/2, "%s", &s)
	}
	require.LessOrEqual(t, m.movedBytes, received*105/100)
	require.Zero(t, m.moveBacks)
}

// TestGrowthMovesLittleMoreThanNeeded grows a busy cluster of 1.5 GiB from 3 to 5 stores.
func TestGrowthMovesLittleMoreThanNeeded(t *testing.T) {
	t.Parallel()
	for seed := range uint64(40) {
		m, err := newModel(scale{seed: seed, stores: 5, empty: 2, regions: 21, production: true})
		require.NoError(t, err)
		m.settle(t, func() {})
		m.requireFilled(t, 4)
	}
}

// TestZonesStayApart grows a cluster in three zones from 3 to 6 stores, and shrinks it again. No
// region may ever be without a replica in one of the zones, or get one that it does not keep.
func TestZonesStayApart(t *testing.T) {
	t.Parallel()
	const zones = 3
	m, err := newModel(scale{seed: 1, stores: 6, empty: 3, regions: 60, zones: zones, production: true})
	require.NoError(t, err)
	check := func() {
		m.cluster.Ascend(nil, nil, func(r *core.RegionInfo) bool {
			used := map[uint64]bool{}
			for _, p := range r.Region.GetPeers() {
				used[p.GetStoreId()%zones] = true
			}
			require.Len(t, used, zones, "%s", r)
			return true
		})
	}
	m.settle(t, check)
	m.requireFilled(t, 4)

	m.movedBytes = 0
	var drained uint64
	for _, s := range m.cluster.Stores(m.now)[:3] {
		drained += s.Counts.Size
		require.NoError(t, m.putStore(s.ID(), metapb.StoreState_Offline))
	}
	m.settle(t, check)
	require.Equal(t, drained, m.movedBytes)
}
