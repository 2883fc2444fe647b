package simtest

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/harness/runs"
	"ordeal/internal/xslices"
	"ordeal/workloads"
	"ordeal/world"
)

// runPD performs a run of the workload pd.
func runPD(t *testing.T, faults, plan string) *runs.Summary {
	s, err := Execute(runs.Config{Workload: workloads.PD, Nemesis: faults, Schedule: plan}.WithDefaults())
	require.NoError(t, err)
	return s
}

func TestPDPassesAndRepeats(t *testing.T) {
	t.Parallel()
	s := runPD(t, "all", "")
	require.NoError(t, s.Err())
	require.Len(t, s.Checks, 12)
	require.Empty(t, s.Ineffective)
	require.Equal(t, s.TraceHash, runPD(t, "all", s.Schedule).TraceHash)
	require.NotEqual(t, runPD(t, "all", "then pd-mock-members seed(1)").TraceHash,
		runPD(t, "all", "then pd-mock-members seed(2)").TraceHash)
}

func TestPDHasOnlyRequestedFaults(t *testing.T) {
	t.Parallel()
	require.Zero(t, runPD(t, "none", "").Attempted())
	faults := xslices.Filter(runPD(t, "disk", "").Faults, world.FaultRecord.IsFault)
	require.NotEmpty(t, faults)
	for _, f := range faults {
		require.Equal(t, "disk", f.Kind)
		require.Equal(t, f.HealS, f.Impairments[0].ToS)
	}
}

func TestPDWithoutDecisionsIsInconclusive(t *testing.T) {
	t.Parallel()
	for _, plan := range []string{"# nothing", "then pd-registry only()"} {
		require.Equal(t, checker.INCONCLUSIVE, runPD(t, "all", plan).Verdict, plan)
	}
}

func TestPDUsageErrors(t *testing.T) {
	t.Parallel()
	for want, c := range map[string]runs.Config{
		"-workload=pd":                 {Workload: "register", Schedule: "during pd-registry"},
		`must begin with "then"`:       {Workload: workloads.PD, Schedule: "during pd-registry"},
		"only the faults of its steps": {Workload: workloads.PD, Schedule: "+0s for 1s kill all"},
		"none of the requested faults": {Workload: workloads.PD, Nemesis: "split"},
		"has no history":               {Workload: workloads.PD, Unhealed: true},
		"cannot share a cluster":       {Workload: "register", Companions: []string{workloads.PD}},
	} {
		_, err := Execute(c.WithDefaults())
		require.True(t, runs.IsUsage(err), want)
		require.ErrorContains(t, err, want)
		require.False(t, SuitsPD(c.WithDefaults()), want)
	}
}
