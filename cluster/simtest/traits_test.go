package simtest

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/cluster/simtest/internal/state"
	"ordeal/harness"
)

func TestTraitsDescribeTheRun(t *testing.T) {
	t.Parallel()
	h := harness.Config{Workload: "txn", Seed: 7}.WithDefaults()
	cfg, err := state.Decode(h)
	require.NoError(t, err)
	prepared := newRun(cfg)
	defer prepared.Close()
	require.NoError(t, prepared.Prepare())

	require.Equal(t, prepared.Plan.String(), plannedRun(cfg).Plan.String())
	traits := Traits(h)
	require.EqualValues(t, len(prepared.Plan.Schedule), traits["faults"])
	require.EqualValues(t, prepared.Knobs.PDs, traits["knob pd.members"])
	require.Positive(t, traits["step race"])
}
