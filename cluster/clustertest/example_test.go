package clustertest_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/cluster/clustertest"
	"ordeal/system/client"
)

// This example shows a test that connects a client to an in-process cluster.
func Example() {
	_ = func(t *testing.T) {
		c := clustertest.Start(t, nil) // stopped when the test ends
		kv, err := client.New(c.PDs, client.Options{})
		require.NoError(t, err)
		defer kv.Close()
		require.NoError(t, kv.Put(t.Context(), []byte("key"), []byte("value")))
	}
}
