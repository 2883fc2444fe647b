package sim

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/world"
)

// TestLinkFaultsOfTwoFamilies checks that one family's link fault stays active when another
// family's fault on the same node ends.
func TestLinkFaultsOfTwoFamilies(t *testing.T) {
	t.Parallel()
	c := newLoadedCluster(t)
	pass := func(d time.Duration) { c.World.Run(c.World.Now().Add(d)) }
	pass(healthyAfter)
	require.True(t, c.Healthy())
	require.NoError(t, c.DegradeLinks("net", 2, world.LinkFault{Duplicate: 50}))
	require.NoError(t, c.DegradeLinks("restart", 2, world.LinkFault{Delay: time.Millisecond}))
	pass(time.Second)
	require.NoError(t, c.DegradeLinks("restart", 2, world.LinkFault{Delay: 2 * time.Millisecond}))
	done := c.RestoreLinks("restart")
	require.Positive(t, done.Delayed, "effects of the replaced fault are counted too")
	require.Equal(t, world.LinkEffects{Delayed: done.Delayed}, done)
	pass(healthyAfter)
	require.False(t, c.Healthy(), "the other family's fault is still active")
	done = c.RestoreLinks("net")
	require.Positive(t, done.Duplicated)
	require.Equal(t, world.LinkEffects{Duplicated: done.Duplicated}, done)
	pass(healthyAfter)
	require.True(t, c.Healthy())
	require.Zero(t, c.RestoreLinks("net"))
}
