package harness

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/nemesis/target"
	"ordeal/world"
	"ordeal/world/sim"
)

// TestReaders checks that every node of a real system gets both writers and read-only clients, if
// there are enough clients.
func TestReaders(t *testing.T) {
	t.Parallel()
	system := struct {
		System
		target.Target
	}{}
	for _, c := range []struct{ asked, clients, nodes, want int }{
		{0, 5, 3, 1}, {0, 6, 3, 3}, {0, 64, 3, 21}, {0, 20, 3, 6}, {0, 10, 1, 3}, {2, 64, 3, 2}, {-1, 64, 3, -1},
	} {
		require.Equal(t, c.want, numReaders(c.asked, c.clients, c.nodes, system), "%+v", c)
	}
	require.Zero(t, numReaders(0, 64, 3, nil))
	require.Equal(t, 2, nodeOfClient(5, 3))
}

func TestClientsLeaveAStormOfChanges(t *testing.T) {
	t.Parallel()
	w := sim.New(sim.Config{})
	t.Cleanup(func() { require.NoError(t, w.Close()) })
	v := newTargetedLoad(&environment{scheduler: simScheduler{w}})
	samples := 0
	// spotsOf returns the number of the spots that n changes create, apart from samples.
	spotsOf := func(n int, kind world.ChangeKind, report func(target.Change)) (spots int) {
		for range n {
			before := v.reports.Load()
			v.attention.Wake = func() {
				if now := v.reports.Load(); now == before || isFollowed(now) {
					spots++
				} else {
					samples++
				}
			}
			report(target.Change{Kind: kind})
		}
		return spots
	}

	require.Zero(t, spotsOf(reportsFollowed, world.Activity, v.follow), "which also does not count")
	require.Equal(t, reportsFollowed, spotsOf(reportsFollowed, world.LeaderTransfer, v.follow))
	require.Equal(t, 10, spotsOf(10*samplingDivisor, world.LeaderTransfer, v.follow))
	require.Equal(t, 10*(samplingDivisor-1), samples)
	require.Equal(t, 10, spotsOf(10, world.RegionSplit, v.aimAt), "the changes that a fault announces")
	v.beginStep()
	require.Equal(t, reportsFollowed, spotsOf(reportsFollowed, world.LeaderTransfer, v.follow))
}
