package harness_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/harness"
	"ordeal/workloads"
	"ordeal/world"
)

// rangesOnlySystem is a system whose clients support ranges but not batches.
type rangesOnlySystem struct{ instantSystem }

type rangesKV struct {
	workloads.KV
	workloads.Ranges
}

func (r rangesOnlySystem) Client(p world.Proc, i int) workloads.KV {
	return rangesKV{KV: r.instantSystem.Client(p, i)}
}

// TestInvalidConfigIsUsageError checks that an invalid Config yields a usage error instead of a
// verdict.
func TestInvalidConfigIsUsageError(t *testing.T) {
	t.Parallel()
	for want, cfg := range map[string]harness.Config{
		"invalid config: missing System":               {},
		`unknown workload "nonsense" (valid:`:          {System: toy{}, Workload: "nonsense"},
		`unknown nemesis "nonsense": want all, none`:   {System: toy{}, Nemesis: "nonsense"},
		"schedule, line 1, column 1: want a time":      {System: toy{}, Schedule: "nonsense"},
		"invalid duration -1s: want 0 to":              {System: toy{}, Duration: -time.Second},
		"invalid number of clients -1: want 1 to":      {System: toy{}, Clients: -1},
		"invalid number of clients 1001: want 1 to":    {System: toy{}, Clients: 1001},
		"this system does not support PD faults":       {System: toy{}, Nemesis: "pd-kill"},
		"workload scan needs a client that scans":      {System: toy{}, Workload: "scan"},
		"workload batch needs a client that reads and": {System: rangesOnlySystem{newInstant()}, Workload: "batch", Wall: true},
		"Wall requires a System that":                  {System: toy{}, Wall: true},
	} {
		_, err := harness.Run(cfg)
		require.ErrorContains(t, err, want)
		require.True(t, harness.IsUsage(err), want)
	}
}

func TestUsageExitCodes(t *testing.T) {
	t.Parallel()
	for argument, want := range map[string]string{
		"-seeds=0":        "-seeds=0: want an integer from 1",
		"-workload=scan":  "workload scan needs a client that scans",
		"-schedule=/none": "open /none",
		"-duration=soon":  "-duration=soon: want a duration",
		"-again=2":        "use -seeds=2",
		"more":            `unexpected argument "more"`,
	} {
		code, text := runMain(harness.Config{System: toy{}}, "-out=", argument)
		require.Equal(t, harness.ExitUsage, code, "%s", argument)
		require.Contains(t, text, want)
	}
}

func TestSeveralWorkloads(t *testing.T) {
	t.Parallel()
	run := func(arguments ...string) string {
		_, text := runMain(harness.Config{System: toy{}, Duration: 100 * time.Millisecond}, arguments...)
		return text
	}
	out := run("-workload=all", "-nemesis=none", "-seeds=2", "-out=", "-v")
	for _, name := range []string{"register", "churn", "append", "set", "counter"} {
		require.Contains(t, out, name+" seed 1: OK")
		require.Contains(t, out, name+" seed 2: OK")
	}
	require.NotContains(t, out, "scan")
	require.Contains(t, run("-workload=register,nonsense"), `unknown workload "nonsense"`)
	require.Contains(t, run("-nemesis=list"), "partition: ")
	require.Contains(t, run("-workload=all", "-nemesis=list"), "-workload does not apply")
}

// TestSeedsFromZero checks that -seed=0 is an ordinary seed, distinct from seed 1.
func TestSeedsFromZero(t *testing.T) {
	t.Parallel()
	_, text := runMain(harness.Config{System: toy{}}, "-out=", "-seed=0", "-seeds=2", "-duration=100ms", "-nemesis=none", "-v")
	require.Contains(t, text, "register seed 0: OK")
	require.Contains(t, text, "register seed 1: OK")
}
