package interop

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/system/client"
)

// TestBothClientsInOneProgram checks that Ordeal's client and TiKV's client can be linked together.
// Conflicting protobuf message names would cause a panic at startup.
func TestBothClientsInOneProgram(t *testing.T) {
	t.Parallel()
	theirs := connect(t)
	ours, err := client.New(running.pdMembers, client.Options{Timeout: opTimeout})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, ours.Close()) })
	require.NoError(t, theirs.Put(t.Context(), []byte("both"), []byte("1")))
	value, found, err := ours.Get(t.Context(), []byte("both"))
	require.NoError(t, err)
	require.True(t, found)
	require.Equal(t, "1", string(value))
}
