package schedule_test

import (
	"testing"

	"github.com/stretchr/testify/require"
)

const (
	// quiescentTicks is the number of idle ticks after which a cluster is quiescent.
	// balancedPercent is the largest deviation from the mean that counts as balanced.
	quiescentTicks  = 20
	balancedPercent = 5
)

// runUntilQuiescent runs the schedulers until the cluster is quiescent, and returns the tick from
// which all stores were balanced. No region may return to a store that it has left.
func (m *model) runUntilQuiescent(t testing.TB, ticksMax int) (evenAfter int) {
	for quiet := 0; quiet < quiescentTicks; quiet++ {
		started, err := m.tick()
		require.NoError(t, err)
		require.Less(t, m.ticks, ticksMax, "regions are still moving")
		if started > 0 || len(m.ctl.Operators()) > 0 {
			quiet = 0
		}
		if weights, leaders := m.maxDeviation(); max(weights, leaders) > balancedPercent {
			evenAfter = m.ticks + 1
		}
	}
	require.LessOrEqual(t, evenAfter, m.ticks, "the stores did not become balanced")
	require.Zero(t, m.moveBacks, "a region returned to a store that it had left")
	return evenAfter
}

// redundantPercent returns the number of excess moves as a percentage of the necessary ones.
func (m *model) redundantPercent(necessary float64) float64 {
	return (float64(m.moves)/necessary - 1) * 100
}

func TestBalanceAtScale(t *testing.T) {
	t.Parallel()
	m, err := newModel(scale{seed: 1, stores: 20, empty: 4, regions: 2000})
	require.NoError(t, err)
	necessary := m.minMoves()
	even := m.runUntilQuiescent(t, 2000)
	t.Logf("balanced after %d ticks, quiescent after %d; %d moves (%.0f necessary), %d transfers", even, m.ticks,
		m.moves, necessary, m.transfers)
	require.Less(t, m.redundantPercent(necessary), 30.0)
}

func TestEveryRegionKeepsItsPeers(t *testing.T) {
	t.Parallel()
	m, err := newModel(scale{seed: 2, stores: 12, empty: 2, regions: 300})
	require.NoError(t, err)
	for range 300 {
		_, err := m.tick()
		require.NoError(t, err)
	}
	require.Positive(t, m.moves)
	require.Empty(t, m.ctl.Operators())
	for i := range m.cluster.RegionCount() {
		require.Len(t, m.cluster.At(i).Region.GetPeers(), replicas, "%s", m.cluster.At(i))
	}
}

// BenchmarkBalance adds ten empty stores to ninety stores that hold 100,000 regions.
func BenchmarkBalance(b *testing.B) {
	for range b.N {
		m, err := newModel(scale{seed: 1, stores: 100, empty: 10, regions: 100_000})
		require.NoError(b, err)
		necessary := m.minMoves()
		b.ReportMetric(float64(m.runUntilQuiescent(b, 20_000)), "ticks-to-5%")
		b.ReportMetric(float64(m.ticks), "ticks-to-rest")
		b.ReportMetric(float64(m.moves), "moves")
		b.ReportMetric(m.redundantPercent(necessary), "redundant-%")
	}
}
