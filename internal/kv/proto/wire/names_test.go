package wire

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/version"
)

func TestPDMemberNames(t *testing.T) {
	t.Parallel()
	require.Equal(t, "pd1", PDMemberName(FirstPDMemberID))
	id, ok := ParsePDMemberName("pd3")
	require.True(t, ok)
	require.Equal(t, "pd3", PDMemberName(id))
	for _, name := range []string{"", "pd", "pd0", "pd-100", "pd1x", "1"} {
		_, ok := ParsePDMemberName(name)
		require.False(t, ok, name)
	}
}

func TestStoreNodeIDs(t *testing.T) {
	t.Parallel()
	// Existing clusters have these node IDs on their disks.
	for _, store := range []uint64{1, 99, LastReservedNodeID + 1, 5_000_000_000, StoreIDMax} {
		require.Equal(t, store, StoreNodeID(store))
		require.Equal(t, store, StoreIDOfNode(store))
		require.Equal(t, version.V1, OldestVersionForStore(store))
	}
	for _, store := range []uint64{100, 101, 1000, 1001, 2003, LastReservedNodeID} {
		require.Greater(t, StoreNodeID(store), uint64(StoreIDMax))
		require.Equal(t, store, StoreIDOfNode(StoreNodeID(store)))
		require.Equal(t, version.V5, OldestVersionForStore(store))
	}
}
