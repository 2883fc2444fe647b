package simrun

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/harness/runs"
	"ordeal/servers"
	"ordeal/servers/internal/machines"
)

// TestOptionsHoldForBothVersions checks that an upgraded node keeps what shrinking or a control run
// has fixed. A replay turns those options into flags, which apply to both versions.
func TestOptionsHoldForBothVersions(t *testing.T) {
	t.Parallel()
	s := new(Executor)
	s.Settings.Tunables = []servers.Tunable{{Name: "sync", Choices: []string{"always", "never"}}}
	s.Upgrade = &machines.Upgrade{Settings: s.Settings}
	options := map[string]string{"set": "sync=never", ReadModeOption: "stale"}

	p, err := s.plan(runs.Config{Options: options, Prevention: "-args=--safe"})
	require.NoError(t, err)
	require.Equal(t, []string{"never"}, p.ServerSettings.Tunables[0].Choices)
	require.Equal(t, []string{"--safe"}, p.ServerSettings.Args)
	require.Equal(t, p.ServerSettings, p.Upgrade.Settings)
	require.Equal(t, s.Settings, s.Upgrade.Settings, "other runs must not be affected")
}

func TestMalformedOptionIsRejected(t *testing.T) {
	t.Parallel()
	for _, name := range []string{NodesOption, TimeoutOption} {
		_, err := new(Executor).plan(runs.Config{Options: map[string]string{name: "many"}})
		require.ErrorContains(t, err, "option "+name)
	}
}

func TestLongRunsFollowTheMeasuredElection(t *testing.T) {
	t.Parallel()
	s := new(Executor)
	s.Nodes = 3
	s.Adapter = struct {
		servers.Adapter
		servers.LeaderReporter
	}{}
	c := runs.Config{Workload: "register", Election: 5 * time.Second}
	for !s.hasBursts(c) {
		c.Seed++
	}
	require.Equal(t, electingRunElections*5*time.Second, s.DefaultDuration(c))
}
