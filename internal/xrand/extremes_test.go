package xrand_test

import (
	"math"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/xrand"
)

// TestFrequencies checks the share of the results that fall into each of some ranges.
func TestFrequencies(t *testing.T) {
	t.Parallel()
	type shares map[[2]int]float64
	for name, c := range map[string]struct {
		choose func(*rand.Rand) int
		want   shares
	}{
		"Between": {
			choose: func(r *rand.Rand) int { return xrand.Between(r, 1000, 3000) },
			want:   shares{{1000, 1000}: 1. / 6, {1001, 2000}: 1. / 3, {2001, 2999}: 1. / 3, {3000, 3000}: 1. / 6},
		},
		"Between three values": {
			choose: func(r *rand.Rand) int { return xrand.Between(r, -1, 1) },
			want:   shares{{-1, -1}: 7. / 18, {0, 0}: 4. / 18, {1, 1}: 7. / 18},
		},
		"LogBetween": {
			choose: func(r *rand.Rand) int { return xrand.LogBetween(r, 100, 10_000) },
			want:   shares{{100, 100}: 1. / 6, {101, 1000}: 1. / 3, {1001, 9999}: 1. / 3, {10_000, 10_000}: 1. / 6},
		},
		"Survivors": {
			choose: func(r *rand.Rand) int { return xrand.Survivors(r, 1000) },
			want:   shares{{0, 0}: 0.4, {1, 1}: 0.1, {2, 998}: 0.2, {999, 999}: 0.1, {1000, 1000}: 0.2},
		},
		"Survivors of nothing": {
			choose: func(r *rand.Rand) int { return xrand.Survivors(r, 0) },
			want:   shares{{0, 0}: 1},
		},
	} {
		const samples = 20_000
		r := rand.New(rand.NewPCG(1, 2))
		counts := map[[2]int]int{}
		total := 0
		for range samples {
			n := c.choose(r)
			for bounds := range c.want {
				if bounds[0] <= n && n <= bounds[1] {
					counts[bounds]++
					total++
				}
			}
		}
		require.Equal(t, samples, total, "%s: results outside the range", name)
		for bounds, share := range c.want {
			require.InDelta(t, share, float64(counts[bounds])/samples, 0.015, "%s in %v", name, bounds)
		}
	}
}

func TestBetweenAcceptsAnyRange(t *testing.T) {
	t.Parallel()
	r := rand.New(rand.NewPCG(1, 2))
	seen := map[uint64]bool{}
	for range 100 {
		require.Equal(t, 7, xrand.Between(r, 7, 7))
		seen[xrand.Between[uint64](r, 0, math.MaxUint64)] = true
	}
	require.True(t, seen[0] && seen[math.MaxUint64])
	require.Panics(t, func() { xrand.Between(r, 1, 0) })
}
