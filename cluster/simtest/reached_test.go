package simtest

import (
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/cluster/simtest/internal/state"
	clustersim "ordeal/cluster/simtest/sim"
	"ordeal/nemesis"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/generate"
)

// TestRunsCountStates checks that a run reports how often it reached each declared coverage state.
// The run splits, merges and moves regions, and corrupts nothing.
func TestRunsCountStates(t *testing.T) {
	t.Parallel()
	cfg := state.Config{
		Workload: "churn",
		Seed:     1,
		Nemesis:  []string{"split"},
		Duration: 4 * time.Second,
		Stores:   4,
		Replicas: 3,
		Regions:  2,
		Clients:  4,
		Schedule: "+1s split region(0)\n+1.5s conf-change add region(0) on(0)\n" +
			"+1s for 0.5s when split within 3s: kill its-leader\n+2.5s merge region(0) right\n",
	}
	s, err := Execute(cfg.Encode())
	require.NoError(t, err)
	require.Len(t, s.Reached, len(clustersim.States()))
	for _, state := range []string{
		"split",
		"peer-by-message",
		"snapshot-sending",
		"snapshot-receiving",
		"leader-deposed",
	} {
		require.Positive(t, s.Reached[state], state)
	}
	require.Zero(t, s.Reached["quarantined"])
	require.True(t, s.Faults[1].TookEffect || s.Faults[0].TookEffect, "%v", s.Faults)
	// Counts are per run, not per process.
	again, err := Execute(cfg.Encode())
	require.NoError(t, err)
	require.Equal(t, s.Reached, again.Reached)
	require.Equal(t, s.TraceHash, again.TraceHash)
}

// TestAwaitedStatesAreDeclared checks that the awaited states exist, and that the generator can
// produce the faults that cause them.
func TestAwaitedStatesAreDeclared(t *testing.T) {
	t.Parallel()
	var declared []string
	for _, s := range clustersim.States() {
		declared = append(declared, s.Name)
	}
	for _, a := range awaitedStates {
		require.Contains(t, declared, a.State)
		if a.By == "" {
			continue
		}
		name, form, namesForm := strings.Cut(a.By, " ")
		families, err := nemesis.ParseSelection(name)
		require.NoError(t, err)
		require.Len(t, families.Variants(), 1, name)
		if namesForm {
			rng := rand.New(rand.NewPCG(1, 1))
			schedule := generate.Schedule(rng, append(families, "split", "conf-change/simple"), 10*time.Minute, 5 /* stores */, fault.Options{})
			require.Contains(t, schedule.String(), " "+form)
		}
	}
}
