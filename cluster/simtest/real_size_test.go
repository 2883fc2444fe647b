package simtest

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/cluster/simtest/knobs"
	"ordeal/harness"
)

// runRealSizePhase performs only the real-size phase, on a new cluster whose knobs tune has changed.
func runRealSizePhase(t *testing.T, tune func(*knobs.Knobs)) *testRun {
	r := newRun(Config{
		Workload: "register",
		Seed:     1,
		Duration: time.Second,
		Stores:   3,
		Replicas: 3,
		Regions:  1,
		Clients:  1,
		Size:     knobs.SizeReal,
	})
	r.tune = tune
	t.Cleanup(func() { require.NoError(t, r.Close()) })
	require.NoError(t, r.Prepare())
	require.NoError(t, r.start())
	r.w.SetNet(knobs.QuietNet())
	r.step = &currentStep{StepRun: new(harness.StepRun)}
	r.realSize.runUnderLoad(r.step.Rand(0), r.outage)
	return r
}

func TestDefaultsMeetRealSizeBounds(t *testing.T) {
	t.Parallel()
	r := runRealSizePhase(t, nil)
	require.False(t, r.hasViolation(), "%v", r.observer.inv.Violations())
	for _, c := range []*check{checkRegionSize, checkCatchesUp, checkFillsStore, checkMoveBytes} {
		require.Positive(t, r.checkCounts[c], c.Title)
	}
}

// TestRealSizeRejectsBadDefaults checks that settings which are valid, but do not fit the other
// production values, violate a bound.
func TestRealSizeRejectsBadDefaults(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		want *check
		tune func(*knobs.Knobs)
	}{
		{checkSustainsLoad, func(k *knobs.Knobs) { k.RealSize.DiskBandwidth = k.RealSize.FillRate / 2 }},
		{checkRestartSnapshot, func(k *knobs.Knobs) { k.Store.LogEntriesMax = 64 }},
		{checkFillsStore, func(k *knobs.Knobs) { k.PD.Schedulers = nil }},
	} {
		t.Run(tc.want.Title, func(t *testing.T) {
			t.Parallel()
			failures := runRealSizePhase(t, tc.tune).Failures()
			require.NotEmpty(t, failures)
			require.Equal(t, tc.want.Title, failures[0].Check, failures)
		})
	}
}

func TestSizeFlag(t *testing.T) {
	t.Parallel()
	decode := func(options map[string]string) (Config, error) {
		return Decode(harness.Config{Workload: "register", Nemesis: "all", Options: options})
	}
	cfg, err := decode(map[string]string{"size": "real"})
	require.NoError(t, err)
	again, err := Decode(cfg.Encode())
	require.NoError(t, err)
	require.True(t, again.knobParams().IsRealSize())

	_, err = decode(map[string]string{"size": "huge"})
	require.ErrorContains(t, err, "want real, small or random")
	_, err = decode(map[string]string{"size": "real", "replicas": "1"})
	require.ErrorContains(t, err, "want 3 to 5 replicas")
}
