package knobs

import (
	"reflect"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/testutil"
	"ordeal/workloads"
)

// TestRealSizeKeepsProductionRatios checks that a real-size run differs from a run with the
// production values only in amounts of data, and in all of those by the same factor.
func TestRealSizeKeepsProductionRatios(t *testing.T) {
	t.Parallel()
	cfg := Params{Stores: 4, Replicas: 3, Clients: 8, Regions: 4, Faults: true, Defaults: []string{Random}}
	production := Generate(cfg.with("churn", ProductionEvery-1))
	cfg.Size = SizeReal
	cfg.Defaults = append(Groups(), Random) // shrinking must not change the ratios
	scaled := Generate(cfg.with("churn", 1))
	require.True(t, scaled.RealSize.Enabled)
	require.Equal(t, production.Store.RegionSplitBytes/Scale, scaled.Store.RegionSplitBytes)
	require.Equal(t, production.Store.Append.MessageBytes/Scale, scaled.Store.Append.MessageBytes)
	require.Equal(t, production.PD.Merging.RegionBytesMax/Scale, scaled.PD.Merging.RegionBytesMax)

	scaled.PD.GCLifeTime = production.PD.GCLifeTime // no run has the production value
	want := nodeFields(production.Config)
	for path, got := range nodeFields(scaled.Config) {
		if !amountOfData.MatchString(path) || unscaled[path] != "" {
			require.Equal(t, want[path], got, path)
		}
	}
	for path := range unscaled {
		require.Contains(t, want, path)
	}
}

func TestScalingKeepsLimitsEnabled(t *testing.T) {
	t.Parallel()
	limits := struct{ SmallBytes, DisabledBytes, LargeBytes, Ticks int }{1, 0, 3 * Scale, 1000}
	scaleFields("", reflect.ValueOf(&limits).Elem())
	require.Equal(t, testutil.Fields(struct{ SmallBytes, DisabledBytes, LargeBytes, Ticks int }{1, 0, 3, 1000}),
		testutil.Fields(limits))
}

// TestRealSizeRunsAreEvenlySpaced checks that one run in 21 is a real-size run, and that any 45
// consecutive runs of the default workloads include one.
func TestRealSizeRunsAreEvenlySpaced(t *testing.T) {
	t.Parallel()
	cfg := Params{Stores: 4, Replicas: 3, Clients: 8, Regions: 4, Faults: true, Defaults: []string{Random}}
	runs, realSize, gap := 0, 0, 0
	for seed := range uint64(realSizeEvery * ProductionEvery) {
		for _, w := range workloads.Defaults() {
			runs++
			gap++
			if cfg.with(w, seed).IsRealSize() {
				realSize++
				gap = 0
			}
			require.Less(t, gap, 45, "%s, seed %d", w, seed)
		}
	}
	require.Equal(t, runs/21, realSize)
}
