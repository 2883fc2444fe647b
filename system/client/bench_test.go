package client_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/cluster/clustertest"
	"ordeal/system/client"
)

// BenchmarkPut measures puts over gRPC to three in-process stores.
func BenchmarkPut(b *testing.B) {
	c, err := client.New(clustertest.Start(b, nil).PDs, client.Options{})
	require.NoError(b, err)
	defer func() { require.NoError(b, c.Close()) }()
	value := make([]byte, 128)
	b.ReportAllocs()
	b.SetParallelism(128)
	b.RunParallel(func(p *testing.PB) {
		for p.Next() {
			if err := c.Put(b.Context(), []byte("k"), value); err != nil {
				b.Error(err)
			}
		}
	})
}
