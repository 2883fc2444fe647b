package harness_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/harness"
	"ordeal/harness/runs"
	"ordeal/workloads"
	"ordeal/world"
)

// rangesOnlySystem is a system whose clients support ranges but not batches.
type rangesOnlySystem struct{ instantSystem }

// rangesKV claims the Ranges capability. Its Ranges field is nil, so those methods must not be
// called.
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
		`unknown nemesis "nonsense" (valid: all, none`: {System: toy{}, Nemesis: "nonsense"},
		"schedule, line 1, column 1: want a time":      {System: toy{}, Schedule: "nonsense"},
		"invalid duration -1s: want 0 to":              {System: toy{}, Duration: -time.Second},
		"invalid number of clients -1: want 1 to":      {System: toy{}, Clients: -1},
		"invalid number of clients 1001: want 1 to":    {System: toy{}, Clients: 1001},
		"this system does not support PD faults":       {System: toy{}, Nemesis: "kill/pd"},
		"workload scan needs a client that scans":      {System: toy{}, Workload: "scan"},
		"workload batch needs a client that reads and": {
			System:   rangesOnlySystem{newInstant()},
			Workload: "batch",
			Wall:     true,
		},
		"Wall requires a System that": {System: toy{}, Wall: true},
	} {
		_, err := harness.Run(cfg)
		require.ErrorContains(t, err, want)
		require.True(t, runs.IsUsage(err), want)
	}
}

func TestShellQuote(t *testing.T) {
	t.Parallel()
	require.Equal(t, "out/register-7", runs.ShellQuote("out/register-7"))
	require.Equal(t, `'my out/it'\''s'`, runs.ShellQuote("my out/it's"))
	require.Equal(t, "''", runs.ShellQuote(""))
}
