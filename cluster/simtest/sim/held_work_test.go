package sim

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/event"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/world"
)

// TestHeldReplicaMissesSplit checks that a replica applies a split only after its hold, although
// its store has restarted meanwhile, and that later faults find that store.
func TestHeldReplicaMissesSplit(t *testing.T) {
	t.Parallel()
	c := newLoadedCluster(t)
	// PD first spreads the two leaders. It could otherwise make the held replica lead.
	c.World.Run(c.World.Now().Add(time.Second))
	s, err := nemesis.ParseSchedule(`
		+0s for 6s hold apply follower(0) region(0)
		+0.5s split region(0)
		+2s for 0.1s kill held-store`)
	require.NoError(t, err)
	var records []world.FaultRecord
	do(t, c, func(p world.Proc) { records = nemesis.Run(p, c, s, time.Minute, nil) })
	for _, r := range records {
		require.True(t, r.TookEffect, "%+v", r)
	}
	held := records[0].Nodes
	require.Len(t, held, 1)
	require.Equal(t, held, records[2].Nodes)

	peers := func() int {
		return xslices.Count(c.Peers(nil), func(p event.Peer) bool { return p.Store == held[0] })
	}
	require.Equal(t, 2, peers())
	c.World.Run(c.World.Now().Add(2 * time.Second))
	require.Equal(t, 3, peers())
}
