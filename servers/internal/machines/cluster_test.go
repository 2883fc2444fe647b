package machines

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/servers"
	"ordeal/servers/internal/fake"
	"ordeal/world"
)

// prepare returns a cluster that has started no process, and is stopped at the end of the test.
func prepare(t *testing.T, cfg Config, now func() world.Time) *Cluster {
	if cfg.Network == nil {
		cfg.Network = fake.NewNetwork
	}
	s := New(cfg)
	require.NoError(t, s.Prepare(Run{Seed: 1, Dir: t.TempDir(), Now: now}))
	t.Cleanup(func() { require.NoError(t, s.Stop()) })
	return s
}

// stoppedAt returns a clock that always shows the same time.
func stoppedAt(at world.Time) func() world.Time { return func() world.Time { return at } }

// startInMemory starts a cluster of three nodes without processes, which is past its startup. It must be
// called within synctest.Test.
func startInMemory(t *testing.T, a servers.Adapter) *Cluster {
	s := prepare(t, Config{Adapter: a, Nodes: 3, WrapBackend: fake.Idle}, fake.Clock())
	s.ready.Store(true)
	require.NoError(t, s.Start())
	time.Sleep(time.Second) // the nodes are probed
	return s
}
