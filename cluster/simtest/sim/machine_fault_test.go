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
	require.NoError(t, c.DegradeLinks("net", 2, world.LinkFault{Duplicate: 50}))
	require.NoError(t, c.DegradeLinks("restart", 2, world.LinkFault{Delay: time.Millisecond}))
	pass(time.Second)
	require.NoError(t, c.DegradeLinks("restart", 2, world.LinkFault{Delay: 2 * time.Millisecond}))
	done := c.RestoreLinks("restart")
	require.Positive(t, done.Delayed, "effects of the replaced fault are counted too")
	require.Equal(t, world.LinkEffects{Delayed: done.Delayed}, done)
	done = c.RestoreLinks("net")
	require.Positive(t, done.Duplicated)
	require.Equal(t, world.LinkEffects{Duplicated: done.Duplicated}, done)
	require.Zero(t, c.RestoreLinks("net"))
}
