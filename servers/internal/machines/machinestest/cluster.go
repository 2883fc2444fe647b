// Package machinestest starts clusters without processes, for the tests of the packages that check
// them. Their nodes are those of package fake.
package machinestest

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/servers"
	"ordeal/servers/internal/fake"
	"ordeal/servers/internal/machines"
)

// Start starts a ready cluster of three nodes without processes. It must be called within synctest.Test.
func Start(t *testing.T, a servers.Adapter) *machines.Cluster {
	s := machines.New(machines.Config{Adapter: a, Nodes: 3, Network: fake.NewNetwork, WrapBackend: fake.Idle})
	require.NoError(t, s.Prepare(machines.Run{Dir: t.TempDir(), Now: fake.Clock()}))
	t.Cleanup(func() { require.NoError(t, s.Stop()) })
	require.NoError(t, s.Start())
	require.NoError(t, s.Startup.Ready())
	return s
}
