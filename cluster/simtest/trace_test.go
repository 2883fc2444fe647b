package simtest

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/cluster/simtest/internal/state"
	"ordeal/harness"
	"ordeal/internal/xslices"
)

// traceOf performs a run that must pass, and returns its summary and trace.
func traceOf(t *testing.T, cfg Config) (*harness.Summary, []byte) {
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

// TestCutTraceIsPrefix checks the same for a run that is cut after the healing, in one of its checks.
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

// TestBranchInStepKeepsPrefix checks the same for a branch in a step. The store must pass, although the
// branch replaces the rest of that step with a fault of its own, and omits the next.
func TestBranchInStepKeepsPrefix(t *testing.T) {
	t.Parallel()
	cfg := state.Config{
		Workload: "register",
		Seed:     3,
		Duration: 100 * time.Millisecond,
		Stores:   3,
		Replicas: 3,
		Regions:  3,
		Clients:  2,
		Schedule: "then contention seed(1)\nthen straggler seed(1)\n",
	}
	whole, wholeTrace := traceOf(t, cfg)
	early, err := Execute(whole.BranchAt(whole.Times.FaultsStart/2, 1 /* seed */))
	require.NoError(t, err)
	require.Less(t, early.Times.Branches[0], early.Times.FaultsStart, "the store runs the world itself while it starts")

	isStep := func(s harness.Stage) bool { return s.Step > 0 }
	at := xslices.Find(whole.Stages, isStep).StartS + 1
	cfg.Schedule += fmt.Sprintf("branch at %.3fs seed(9)\n+0s for 0.5s kill store(2)\n", at)
	branch, trace := traceOf(t, cfg)
	require.Equal(t, checker.OK, branch.Verdict, "%v", branch.Reasons)
	require.Len(t, xslices.Filter(branch.Stages, isStep), 1)
	require.Equal(t, "kill store(2)", branch.Faults[len(branch.Faults)-1].Fault)

	h := cfg.Encode()
	h.CutAt = branch.Times.Branches[0]
	h.Trace = filepath.Join(t.TempDir(), "trace")
	_, err = Execute(h)
	require.NoError(t, err)
	common, err := os.ReadFile(h.Trace)
	require.NoError(t, err)
	require.True(t, bytes.HasPrefix(wholeTrace, common))
	require.True(t, bytes.HasPrefix(trace, common))
}
