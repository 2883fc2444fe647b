package sim

import (
	"maps"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/proto/pdpb"
	"ordeal/world"
)

// TestFileErrors checks that file operations of stores and of PD fail, that the nodes restart at
// once, and that the errors end with the fault.
func TestFileErrors(t *testing.T) {
	t.Parallel()
	c := newLoadedCluster(t)
	c.OnFailedRestart = func(n world.NodeID, crash string, err error) {
		t.Errorf("node %d does not start after %s: %v", n, crash, err)
	}
	write := func(p world.Proc) {
		writer(c)(p)
		// Puts do not make PD write.
		barrier := &pdpb.GCBarrierInfo{BarrierId: "test", BarrierTs: uint64(p.Now()), TtlSeconds: 1}
		_, _ = c.Client(p).SafePoints(nil /* raise */, barrier)
	}
	for _, nodes := range [][]world.NodeID{c.Stores(), c.PDs()} {
		stop := c.StartFileErrors(nodes)
		for range 10 {
			if do(t, c, write); c.fileErrors.sources[0].log.Count > 0 {
				break
			}
		}
		failed, last := stop()
		require.Positive(t, failed)
		require.Regexp(t, "^(EIO|ENOSPC) at the ", last)
		for _, n := range nodes {
			require.True(t, c.World.Up(n))
		}
	}

	before := maps.Clone(c.fileErrors.log.Hits)
	do(t, c, write)
	require.Equal(t, before, c.fileErrors.log.Hits)
	require.Empty(t, c.WaitQuiescent(time.Minute))
}
