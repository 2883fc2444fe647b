package cluster_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/cluster"
	"ordeal/pd"
	"ordeal/system/store"
	"ordeal/world"
	"ordeal/world/real"
)

// TestInspectSingleNode checks that a node can be inspected while it runs, but not after shutdown.
func TestInspectSingleNode(t *testing.T) {
	t.Parallel()
	cfg := cluster.DefaultRealConfig()
	p, err := cluster.StartSingleNode(cfg, t.TempDir(), cluster.PDNode,
		real.Config{Listen: map[world.NodeID]string{cluster.PDNode: "127.0.0.1:0"}})
	require.NoError(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	for leads := false; !leads; {
		require.NoError(t, p.Inspect(ctx, func(s *store.Store, m *pd.Member) {
			require.Nil(t, s)
			leads = m.Term() > 0
		}))
	}
	require.NoError(t, p.World.Shutdown())
	short, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
	defer cancel()
	require.ErrorIs(t, p.Inspect(short, nil), context.DeadlineExceeded)
}
