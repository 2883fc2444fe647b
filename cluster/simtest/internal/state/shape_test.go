package state

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/harness/runs"
)

func TestAnyNodesMakesSmallSeedsAsLargeAsNightlyOnes(t *testing.T) {
	t.Parallel()
	const seeds = 1000
	countLarge := func(first uint64, nodes string) (large int) {
		options := map[string]string{"nodes": nodes}
		for i := range uint64(seeds) {
			c, err := Decode(runs.Config{Workload: "register", Nemesis: "all", Seed: first + i, Options: options})
			require.NoError(t, err)
			if c.Stores > smallStoresMax {
				large++
			}
		}
		return large
	}
	nightly := countLarge(NightlySeedMin, RandomValue)
	require.InDelta(t, nightly, countLarge(1, AnyValue), seeds/10)
	require.Less(t, countLarge(1, RandomValue), nightly-seeds/5)
}

func TestOnlyNightsHaveLaterRuns(t *testing.T) {
	t.Parallel()
	isLater := func(seed uint64, anySize bool) bool {
		c := Config{AnySize: anySize}
		c.Seed = seed
		return c.IsLater()
	}
	require.False(t, isLater(NightlySeedMin, false))
	require.True(t, isLater(NightlySeedMin+firstPassSeeds, false))
	require.False(t, isLater(firstPassSeeds, false))
	require.True(t, isLater(firstPassSeeds, true))
}
