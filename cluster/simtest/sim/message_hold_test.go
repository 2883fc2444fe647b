package sim

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/event"
	"ordeal/nemesis/target"
	"ordeal/system/store"
)

func TestHeldVotes(t *testing.T) {
	t.Parallel()
	hold := &messageHold{spec: target.MessageSelector{Kind: target.HeldVotes, Region: 7, Store: 1}}
	vote := event.Message{Region: 7, Kind: event.MessageVote}
	entries := event.Message{Region: 7, Kind: event.MessageLog}
	require.Equal(t, store.FilterHold, hold.action(1, 2, vote))
	require.Equal(t, store.FilterDrop, hold.action(2, 1, entries))
	require.Equal(t, store.FilterPass, hold.action(1, 2, entries))
	require.Equal(t, store.FilterPass, hold.action(2, 3, vote))
	require.Equal(t, store.FilterPass, hold.action(1, 2, event.Message{Region: 8, Kind: event.MessageVote}))
}
