package simtest

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/cluster/simtest/internal/checks"
	"ordeal/internal/event"
	"ordeal/internal/proto/metapb"
)

func TestQuorumNeedsSnapshot(t *testing.T) {
	t.Parallel()
	needs := func(voters int, others ...event.Peer) bool {
		r := &metapb.Region{Id: 7}
		for id := range uint64(voters) {
			r.Peers = append(r.Peers, &metapb.Peer{Id: id + 1})
		}
		return checks.QuorumNeedsSnapshot(append(others, event.Peer{
			Region:      r,
			Peer:        1,
			Leader:      true,
			Initialized: true,
			Last:        90,
			Truncated:   50,
		}))
	}
	current := event.Peer{Peer: 2, Initialized: true, Last: 50}
	behind := event.Peer{Peer: 2, Initialized: true, Last: 49}
	empty := event.Peer{Peer: 2}
	require.False(t, needs(1))
	require.False(t, needs(2, current))
	require.True(t, needs(2, behind))
	require.True(t, needs(2, empty))
	require.False(t, needs(3, current, event.Peer{Peer: 3}), "a majority has the log")
}
