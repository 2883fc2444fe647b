package simtest

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/harness"
)

func TestTraitsDescribeTheRun(t *testing.T) {
	t.Parallel()
	h := harness.Config{Workload: "txn", Seed: 7}.WithDefaults()
	cfg, err := Decode(h)
	require.NoError(t, err)
	prepared := newRun(cfg)
	defer prepared.Close()
	require.NoError(t, prepared.Prepare())

	require.Equal(t, prepared.plan.String(), plannedRun(cfg).plan.String())
	traits := Traits(h)
	require.EqualValues(t, len(prepared.plan.Schedule), traits["faults"])
	require.EqualValues(t, prepared.knobs.PDs, traits["knob pd.members"])
	require.Positive(t, traits["step race"])
}
