package sim

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/cluster"
	"ordeal/internal/event"
	"ordeal/nemesis/target"
	worldsim "ordeal/world/sim"
)

// TestDelivers checks that Delivers accounts for both cut links and held messages.
func TestDelivers(t *testing.T) {
	t.Parallel()
	w := worldsim.New(worldsim.Config{Seed: 1})
	defer w.Close()
	c, err := New(w, cluster.DefaultConfig())
	require.NoError(t, err)
	vote := event.Message{Region: 7, Kind: event.MessageVote}
	entries := event.Message{Region: 7, Kind: event.MessageLog}

	c.Cut(1, 2)
	require.False(t, c.CanDeliver(1, 2, vote))
	require.True(t, c.CanDeliver(2, 1, vote))
	w.HealNetwork()

	hold := c.HoldMessages(target.MessageSelector{Kind: target.HeldVotes, Region: 7, Store: 1})
	require.False(t, c.CanDeliver(1, 2, vote), "held")
	require.False(t, c.CanDeliver(2, 1, entries), "dropped")
	require.True(t, c.CanDeliver(1, 2, entries))
	require.True(t, c.CanDeliver(2, 3, vote))
	require.True(t, c.CanDeliver(1, 1, vote), "a store's messages to itself are not filtered")
	require.True(t, c.CanDeliver(cluster.PDNode, 1, entries), "PD's messages are not filtered")
	require.True(t, c.CanDeliver(1, 2, event.Message{Region: 8, Kind: event.MessageVote}))

	hold.Release()
	require.True(t, c.CanDeliver(1, 2, vote))
}
