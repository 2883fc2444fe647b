package local

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/cluster/daemon"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/region"
)

func TestCheckAddresses(t *testing.T) {
	t.Parallel()
	started := []daemon.NodeAddrs{{ID: 2, Clients: "new:1"}}
	listed := func(id uint64, clients string, state metapb.StoreState) []*metapb.Store {
		labels := []*metapb.StoreLabel{{Key: region.ClientsLabel, Value: clients}}
		return []*metapb.Store{{Id: id, State: state, Labels: labels}}
	}
	require.EqualError(t, checkAddresses(started, listed(2, "old:1", metapb.StoreState_Up)),
		"PD still lists store2 at old:1")
	require.NoError(t, checkAddresses(started, listed(2, "new:1", metapb.StoreState_Up)))
	require.NoError(t, checkAddresses(started, listed(2, "old:1", metapb.StoreState_Tombstone)))
	require.NoError(t, checkAddresses(started, listed(4, "old:1", metapb.StoreState_Up)), "a user's own store")
}
