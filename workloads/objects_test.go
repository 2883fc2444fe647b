package workloads_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/checker/formats"
	"ordeal/cluster/simtest"
	"ordeal/cluster/simtest/runner"
	"ordeal/harness/runs"
	"ordeal/harness/search"
	"ordeal/internal/testutil"
)

// objectWorkloads lists the workloads of lists, sets and counters.
var objectWorkloads = []string{"append", "set", "counter"}

// objectConfig returns the configuration of a short run of such a workload.
func objectConfig(load string) simtest.Config {
	return simtest.Config{Workload: load, Stores: 5, Replicas: 3, Regions: 4, Clients: 8, Duration: 5 * time.Second}
}

// TestObjects checks that those workloads pass on correct code.
func TestObjects(t *testing.T) {
	store := storeTests.Open(t, runner.Scenario{})
	for _, load := range objectWorkloads {
		t.Run(load, func(t *testing.T) {
			t.Parallel()
			c := objectConfig(load).Encode()
			c.Nemesis = store.Nemesis
			c.Seed = store.Seed
			c.Out = t.TempDir()
			require.NotZero(t, runOne(t, store.Searcher, c).Ops.Ok)
		})
	}
}

// runOne performs a run that must be OK: INCONCLUSIVE fails the test too.
func runOne(t *testing.T, d *search.Searcher, c runs.Config) *runs.Summary {
	s, err := d.Run(t.Context(), c)
	require.NoError(t, err)
	t.Log(s)
	require.NoError(t, s.Err())
	return s
}

// TestObjectsFindPlantedBug also checks that `ordeal check` finds the same violation in the failed run's history.
func TestObjectsFindPlantedBug(t *testing.T) {
	testutil.OnlySlow(t)
	pool, err := runner.NewPool(t.Context(), search.NewConsole(os.Stderr), "stale-read")
	require.NoError(t, err)
	buggy := &search.Searcher{Executor: pool}
	t.Cleanup(func() { require.NoError(t, buggy.Close()) })
	for _, load := range objectWorkloads {
		t.Run(load, func(t *testing.T) {
			t.Parallel()
			cfg := objectConfig(load)
			cfg.Bug, cfg.Nemesis = "stale-read", []string{"partition", "kill", "transfer-leader"}
			findStaleRead(t, buggy, cfg.Encode())
		})
	}
}

// linearizability is the failure kind that models report.
const linearizability = "linearizability"

// staleSeedsMax bounds the runs needed to find a stale read. About every second run finds one.
const staleSeedsMax = 40

// findStaleRead tries seeds until a run violates linearizability, and checks that the history file
// of that run shows the same violation.
func findStaleRead(t *testing.T, d *search.Searcher, cfg runs.Config) {
	for cfg.Seed = 1; cfg.Seed <= staleSeedsMax; cfg.Seed++ {
		cfg.Out = t.TempDir()
		s, err := d.Run(t.Context(), cfg)
		require.NoError(t, err)
		if s.Verdict != checker.FAIL || s.Kind != linearizability {
			continue // another check may stop a run before the model detects a violation
		}
		t.Logf("seed %d: %s", cfg.Seed, s.Reason())
		require.FileExists(t, filepath.Join(cfg.Out, runs.ReportFile))
		file, err := os.Open(filepath.Join(cfg.Out, runs.HistoryFile))
		require.NoError(t, err)
		defer file.Close()
		history, err := formats.Read(file, formats.Auto)
		require.NoError(t, err)
		model := formats.ModelFor(history)
		require.Equal(t, cfg.Workload, model.Name)
		r, err := formats.Check(history, model, checker.Options{})
		require.NoError(t, err)
		require.Equal(t, checker.FAIL, r.Verdict)
		require.NotEmpty(t, r.Violations[0].Ops)
		require.True(t, slices.ContainsFunc(r.Violations, func(v checker.Violation) bool {
			message, _, _ := strings.Cut(v.Message, ". The first invalid result is in line") // only a file has lines
			return slices.Contains(s.Reasons, message)
		}), "%q and %q", s.Reasons, r.Reasons)
		return
	}
	t.Fatalf("no stale read found in %d runs", staleSeedsMax)
}
