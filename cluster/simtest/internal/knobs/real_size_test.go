package knobs

import (
	"fmt"
	"regexp"
	"strconv"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"ordeal/workloads"
)

// TestRealSizeScalesAmountsOfData checks that a real-size run differs from a run with the
// production values only in amounts of data, and in all of those by the same factor. It fails for a
// new setting that looks like such an amount, until scaleDown or unscaled lists it.
func TestRealSizeScalesAmountsOfData(t *testing.T) {
	t.Parallel()
	looksLikeAmount := regexp.MustCompile(`Bytes|Keys`).MatchString
	unscaled := map[string]string{
		"Store.WaitingBytesMax": "must hold the largest entry",
		"Store.CapacityBytes":   "describes a disk that never fills",
		"Store.ReserveBytes":    "is compared with the free space of that disk",
		"Store.LogIdleBytes":    "holds a few entries, whose headers do not shrink",
		"PD.LogBytesMax":        "limits metadata, which does not shrink",
		"PD.LogCacheBytes":      "limits metadata, which does not shrink",
	}

	cfg := Params{Stores: 4, Replicas: 3, Clients: 8, Regions: 4, Faults: true, Defaults: []string{Random}}
	production := Generate(cfg.with("churn", ProductionEvery-1))
	cfg.Size = SizeReal
	cfg.Defaults = append(Groups(), Random) // shrinking must not change the ratios
	scaled := Generate(cfg.with("churn", 1))
	require.True(t, scaled.RealSize.Enabled)
	scaled.PD.GCLifeTime = production.PD.GCLifeTime // no run has the production value

	got := nodeFields(scaled.Config)
	for path, want := range nodeFields(production.Config) {
		if amount, err := strconv.ParseUint(want, 0, 64); err == nil && looksLikeAmount(path) && unscaled[path] == "" {
			scale(&amount)
			want = fmt.Sprint(amount)
		}
		assert.Equal(t, want, got[path], path)
	}
	for path := range unscaled {
		require.Contains(t, got, path)
	}
}

func TestScalingKeepsLimitsEnabled(t *testing.T) {
	t.Parallel()
	small, disabled, large := 1, 0, 3*Scale
	scale(&small, &disabled, &large)
	require.Equal(t, []int{1, 0, 3}, []int{small, disabled, large})
}

// TestRealSizeRunsAreEvenlySpaced checks that one run in 21 is a real-size run, and that any 45
// consecutive runs of the default workloads include one.
func TestRealSizeRunsAreEvenlySpaced(t *testing.T) {
	t.Parallel()
	cfg := Params{Stores: 4, Replicas: 3, Clients: 8, Regions: 4, Faults: true, Defaults: []string{Random}}
	runs, realSize, gap := 0, 0, 0
	for seed := range uint64(RealSizeEvery * ProductionEvery) {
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
