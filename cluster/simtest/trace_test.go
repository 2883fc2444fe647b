package simtest

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/cluster/simtest/internal/state"
	"ordeal/harness/runs"
)

// traceOf performs a run that must pass, and returns its summary and trace.
func traceOf(t *testing.T, cfg Config) (*runs.Summary, []byte) {
	h := cfg.Encode()
	h.Trace = filepath.Join(t.TempDir(), "trace")
	s, err := Execute(h)
	require.NoError(t, err)
	require.Equal(t, checker.OK, s.Verdict, "%v", s.Reasons)
	b, err := os.ReadFile(h.Trace)
	require.NoError(t, err)
	return s, b
}

// TestTraceIsComplete checks that the trace file has one line for every event.
func TestTraceIsComplete(t *testing.T) {
	t.Parallel()
	s, trace := traceOf(t, Config{
		Workload: "register",
		Seed:     3,
		Duration: time.Second,
		Stores:   3,
		Replicas: 3,
		Regions:  2,
		Clients:  2,
	})
	require.EqualValues(t, s.Events, bytes.Count(trace, []byte("\n")))
}

// TestUnhealedTraceIsPrefix checks that the trace of an unhealed run is a prefix of the full run's
// trace, so that a failure before healing occurs in both.
func TestUnhealedTraceIsPrefix(t *testing.T) {
	t.Parallel()
	cfg := state.Config{
		Workload: "register",
		Seed:     3,
		Duration: time.Second,
		Stores:   3,
		Replicas: 3,
		Regions:  2,
		Clients:  2,
		Nemesis:  []string{"kill", "split"},
	}
	_, whole := traceOf(t, cfg)
	cfg.Unhealed = true
	s, trace := traceOf(t, cfg)
	require.True(t, bytes.HasPrefix(whole, trace))
	require.Less(t, len(trace), len(whole)/2)
	require.NotEmpty(t, s.Faults)
}

// TestCutTraceIsPrefix checks the same for a run that is cut after the healing, in one of its
// checks.
func TestCutTraceIsPrefix(t *testing.T) {
	t.Parallel()
	cfg := state.Config{
		Workload: "register",
		Seed:     3,
		Duration: 100 * time.Millisecond,
		Stores:   3,
		Replicas: 3,
		Regions:  2,
		Clients:  2,
	}
	whole, wholeTrace := traceOf(t, cfg)
	h := cfg.Encode()
	h.CutAt = whole.Times.FaultsEnd.Add(time.Second)
	h.Trace = filepath.Join(t.TempDir(), "trace")
	cut, err := Execute(h)
	require.NoError(t, err)
	require.Equal(t, checker.INCONCLUSIVE, cut.Verdict, "%v", cut.Reasons)
	trace, err := os.ReadFile(h.Trace)
	require.NoError(t, err)
	require.True(t, bytes.HasPrefix(wholeTrace, trace))
	require.Less(t, len(trace), len(wholeTrace))
}
