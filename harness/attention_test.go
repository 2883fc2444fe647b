package harness

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/nemesis"
	"ordeal/world/sim"
)

func TestClientsLeaveAStormOfChanges(t *testing.T) {
	t.Parallel()
	w := sim.New(sim.Config{})
	t.Cleanup(func() { require.NoError(t, w.Close()) })
	v := newVisitors(&environment{scheduler: simScheduler{w}}, false /* undirected */)
	// spotsOf returns the number of the spots that n changes create.
	spotsOf := func(n int, kind nemesis.ChangeKind, report func(nemesis.Change)) (spots int) {
		v.attention.Wake = func() { spots++ }
		for range n {
			report(nemesis.Change{Kind: kind})
		}
		return spots
	}

	require.Zero(t, spotsOf(reportsFollowed, nemesis.Activity, v.follow), "which also does not count")
	require.Equal(t, reportsFollowed, spotsOf(reportsFollowed, nemesis.LeaderTransfer, v.follow))
	require.Equal(t, 10, spotsOf(10*stormDivisor, nemesis.LeaderTransfer, v.follow))
	require.Equal(t, 10, spotsOf(10, nemesis.RegionSplit, v.Attract), "the changes that a fault announces")
	v.beginStep()
	require.Equal(t, reportsFollowed, spotsOf(reportsFollowed, nemesis.LeaderTransfer, v.follow))
}
