package harness_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/harness"
	"ordeal/workloads"
	"ordeal/world"
)

// requireTracesPartAt requires that two runs have the events of a run that is cut at a time, and then differ.
func requireTracesPartAt(t *testing.T, at world.Time, a, b harness.Config) {
	t.Helper()
	_, traceA := runWithTrace(t, a)
	_, traceB := runWithTrace(t, b)
	a.CutAt = at
	_, common := runWithTrace(t, a)
	require.NotEmpty(t, common)
	require.True(t, strings.HasPrefix(traceB, common))
	require.NotEqual(t, traceA[len(common):][:len(common)/2], traceB[len(common):][:len(common)/2])
}

// withFuture returns c with a future.
func withFuture(c harness.Config, at world.Time, seed uint64) harness.Config {
	c.Future = harness.Future{At: at, Seed: seed}
	return c
}

func TestFutureKeepsPrefixAndOmitsFaults(t *testing.T) {
	t.Parallel()
	whole, err := harness.Run(harness.Config{System: toy{}, Nemesis: "partition", Duration: 3 * time.Second})
	require.NoError(t, err)
	at := whole.Times.FaultsStart.Add(time.Second)
	requireTracesPartAt(t, at, whole.Config, withFuture(whole.Config, at, 1))
	requireTracesPartAt(t, at, withFuture(whole.Config, at, 1), withFuture(whole.Config, at, 2))

	future, err := harness.Run(withFuture(whole.Config, at, 1))
	require.NoError(t, err)
	require.Less(t, future.Attempted(), whole.Attempted())
	for _, f := range future.Faults {
		require.True(t, f.From() <= at || f.Skipped != "", f.Title())
	}
}

func TestFutureOmitsMessageFaults(t *testing.T) {
	t.Parallel()
	c := harness.Config{System: toy{}, Duration: 2 * time.Second}
	c.Schedule = "+0.5s for 1s net unreliable loss(5) duplicate(0) reorder(0) late(0s)\n"
	s, err := harness.Run(withFuture(c, world.Time(300*time.Millisecond), 1))
	require.NoError(t, err)
	require.Zero(t, s.Attempted(), "%v", s.Faults)
}

// TestFutureInIdleWorld has no event between the future and the fault that it must prevent.
func TestFutureInIdleWorld(t *testing.T) {
	t.Parallel()
	c := harness.Config{System: toy{}, Duration: time.Second, Script: &workloads.Script{Version: workloads.ScriptVersion}}
	c.Schedule = "+0.050s for 0.1s pause store(1)\n"
	s, err := harness.Run(withFuture(c, world.Time(10*time.Millisecond), 1))
	require.NoError(t, err)
	require.Zero(t, s.Attempted())
}
