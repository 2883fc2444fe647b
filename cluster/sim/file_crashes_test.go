package sim

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/nemesis"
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
	for _, n := range c.Stores() {
		c.StartTargetedCrashes(n, nemesis.OnSync, false /* powerLoss */)
	}
	do(t, c, write)
	crashes, last := c.EndTargetedCrashes()
	require.Positive(t, crashes)
	require.Contains(t, last, "process killed")
	for situation := range c.FileCrashes() {
		require.Contains(t, situation, ", sync of ")
	}
	require.Empty(t, c.Down())

	do(t, c, write)
	crashes, _ = c.EndTargetedCrashes()
	require.Zero(t, crashes)
	require.Empty(t, c.WaitQuiescent(time.Minute))
}

func TestNewStoreJoinsFileCrashes(t *testing.T) {
	t.Parallel()
	c := newLoadedCluster(t)
	stores := c.Stores()
	add := func() bool {
		id, err := c.AddEmptyStore()
		require.NoError(t, err)
		return slices.Contains(c.fileCrashes.disks, c.disk(id))
	}
	c.StartTargetedCrashes(stores[0], nemesis.OnSnapshot, true /* powerLoss */)
	require.False(t, add(), "only one store crashes")
	for _, n := range c.Stores()[1:] {
		c.StartTargetedCrashes(n, nemesis.OnSnapshot, true /* powerLoss */)
	}
	require.True(t, add(), "all stores crash")
	c.EndTargetedCrashes()
	require.False(t, add(), "the fault has ended")
}
