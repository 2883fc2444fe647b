package schedule

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/pd/internal/pdtest"
)

func TestPeerOnAnotherStoreIsNoOwnChange(t *testing.T) {
	t.Parallel()
	r := pdtest.MustRegion("r1 [,) v1 c2 {s1:2,s4:7}")
	require.Positive(t, AddPeer{Store: 4, PeerID: 7}.confChanges(r))
	require.Zero(t, AddPeer{Store: 2, PeerID: 7}.confChanges(r))
}
