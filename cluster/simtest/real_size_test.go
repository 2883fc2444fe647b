package simtest

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/cluster/simtest/internal/knobs"
	"ordeal/cluster/simtest/internal/state"
	"ordeal/cluster/simtest/internal/steps"
	"ordeal/harness/runs"
)

// runRealSizeStep performs only the real-size step, on a new cluster whose knobs tune has changed.
func runRealSizeStep(t *testing.T, tune func(*knobs.Knobs)) *testRun {
	r := newRun(Config{
		Workload: "register",
		Seed:     1,
		Duration: time.Second,
		Stores:   3,
		Replicas: 3,
		Regions:  6,
		Clients:  1,
		Size:     knobs.SizeReal,
	})
	r.tune = tune
	r.playStep(t, func() { r.RealSize.RunUnderLoad(r.Step.Rand(0), r.Outage) })
	return r
}

func TestDefaultsMeetRealSizeBounds(t *testing.T) {
	t.Parallel()
	r := runRealSizeStep(t, nil)
	require.False(t, r.HasViolation(), "%v", r.Summary().Reasons)
	for _, c := range []*state.Check{steps.CheckRegionSize, steps.CheckCatchesUp, steps.CheckFillsStore} {
		require.Positive(t, r.CheckCounts[c], c.Title)
	}
}

// TestRealSizeRejectsBadDefaults checks that settings which are valid, but do not fit the other
// production values, violate a bound.
func TestRealSizeRejectsBadDefaults(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		check *state.Check
		tune  func(*knobs.Knobs)
	}{
		{check: steps.CheckSustainsLoad, tune: func(k *knobs.Knobs) {
			k.RealSize.DiskBandwidth = k.RealSize.FillRate / 2
		}},
		{check: steps.CheckRestartSnapshot, tune: func(k *knobs.Knobs) { k.Store.LogEntriesMax = 64 }},
		{check: steps.CheckFillsStore, tune: func(k *knobs.Knobs) { k.PD.Schedulers = nil }},
	} {
		t.Run(tc.check.Title, func(t *testing.T) {
			t.Parallel()
			failures := runRealSizeStep(t, tc.tune).Failures()
			require.NotEmpty(t, failures)
			require.Equal(t, tc.check.Title, failures[0].Check, failures)
		})
	}
}

func TestSizeFlag(t *testing.T) {
	t.Parallel()
	decode := func(options map[string]string) (Config, error) {
		return state.Decode(runs.Config{Workload: "register", Nemesis: "all", Options: options})
	}
	cfg, err := decode(map[string]string{"size": "real"})
	require.NoError(t, err)
	again, err := state.Decode(cfg.Encode())
	require.NoError(t, err)
	require.True(t, again.KnobParams().IsRealSize())

	_, err = decode(map[string]string{"size": "huge"})
	require.ErrorContains(t, err, "want real, small or random")
	_, err = decode(map[string]string{"size": "real", "replicas": "1"})
	require.ErrorContains(t, err, "want 3 to 5 replicas")
}
