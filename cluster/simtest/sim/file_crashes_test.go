package sim

import (
	"fmt"
	"maps"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/nemesis/target"
	"ordeal/world"
)

// writer returns a proc that writes for a few seconds. It does not wait for a number of writes,
// because frequent restarts may prevent all of them.
func writer(c *Sim) func(world.Proc) {
	return func(p world.Proc) {
		end := p.Now().Add(3 * time.Second)
		for i := 0; p.Now() < end; i++ {
			_, _ = c.Client(p).Put(fmt.Appendf(nil, "k%d", i%20), []byte("w"))
			p.Sleep(20 * time.Millisecond)
		}
	}
}

// TestFileCrashes checks that stores crash only at the requested file operations, restart at once,
// and stop crashing when the fault ends.
func TestFileCrashes(t *testing.T) {
	t.Parallel()
	c := newLoadedCluster(t)
	write := writer(c)
	stop := c.StartTargetedCrashes(c.Stores(), target.OnSync, false /* powerLoss */)
	do(t, c, write)
	crashes, last := stop()
	require.Positive(t, crashes)
	require.Contains(t, last, "process killed")
	for situation := range c.fileCrashes.hits {
		require.Contains(t, situation, ", sync of ")
	}
	require.Empty(t, c.Down())

	before := maps.Clone(c.fileCrashes.hits)
	do(t, c, write)
	require.Equal(t, before, c.fileCrashes.hits)
	require.Empty(t, c.WaitQuiescent(time.Minute))
}

func TestNewStoreJoinsFileCrashes(t *testing.T) {
	t.Parallel()
	c := newLoadedCluster(t)
	stores := c.Stores()
	add := func() bool {
		id, err := c.AddEmptyStore()
		require.NoError(t, err)
		return c.crashLoopOf(c.disk(id)) != nil
	}
	c.StartTargetedCrashes(stores[:1], target.OnSnapshot, true /* powerLoss */)
	require.False(t, add(), "only one store crashes")
	stop := c.StartTargetedCrashes(c.Stores(), target.OnSnapshot, true /* powerLoss */)
	require.True(t, add(), "all stores crash")
	stop()
	require.False(t, add(), "the fault has ended")
	require.NotNil(t, c.crashLoopOf(c.disk(stores[0])), "the other fault continues")
}
