package harness_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/harness"
)

// TestWeakerReadGuarantees checks that a system that reads from any replica violates
// linearizability and the session guarantees, but passes if stale reads are allowed.
func TestWeakerReadGuarantees(t *testing.T) {
	t.Parallel()
	for reads, want := range map[checker.Reads]checker.Verdict{
		"linearizable":         checker.FAIL,
		checker.OwnWrites:      checker.FAIL,
		checker.MonotonicReads: checker.FAIL,
		checker.StaleReads:     checker.OK,
	} {
		r, err := harness.Run(harness.Config{
			System:   toy{AnyReads: true},
			Nemesis:  "partition",
			Duration: 3 * time.Second,
			Reads:    reads,
		})
		require.NoError(t, err)
		require.Equal(t, want, r.Verdict, "%s: %q", reads, r.Reasons)
	}
	_, err := harness.Run(harness.Config{System: toy{}, Reads: "fresh"})
	require.ErrorContains(t, err, "own-writes, monotonic, stale, eventual")
	_, err = harness.Run(harness.Config{System: toy{}, Reads: checker.EventualReads})
	require.ErrorContains(t, err, "recorded histories")
	_, err = harness.Run(harness.Config{System: toy{}, Workload: "append", Reads: checker.StaleReads})
	require.ErrorContains(t, err, "workload append has none")
}
