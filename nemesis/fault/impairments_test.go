package fault

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/world"
)

// TestOnlyLinksAreJoined verifies that simultaneous impairments are joined only if both have peers.
func TestOnlyLinksAreJoined(t *testing.T) {
	t.Parallel()
	to := func(peers ...world.NodeID) world.Impairment {
		return world.Impairment{Node: 1, FromS: 1, ToS: 2, Peers: peers}
	}
	var all []world.Impairment
	for _, i := range []world.Impairment{to(), to(3), to(), to(2)} {
		all = appendImpairment(all, i)
	}
	require.Equal(t, []world.Impairment{to(), to(2, 3), to()}, all)
}
