package server_test

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"ordeal/cluster/clustertest"
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/system/server"
)

// TestUnreadScansWait checks that only a few scans run for a client that does not read its
// responses, while other clients make progress. The remaining scans run once the client reads.
func TestUnreadScansWait(t *testing.T) {
	t.Parallel()
	// more than one connection's share of the budget
	const scans, values, unreadMost = 24, 2, 8
	var responded atomic.Int64
	c := clustertest.Start(t, func(s *server.Config) {
		s.OnResponse = func(call string, _ time.Duration, reason string) {
			if call == "RawScan" && reason == "" {
				responded.Add(1)
			}
		}
	})
	kv := connect(t, c, nil)
	for i := range values {
		require.NoError(t, kv.Put(t.Context(), fmt.Append(nil, i), make([]byte, 1<<20)))
	}
	found, reqCtx := dialLeader(t, c)
	const window = 64 << 10 // otherwise gRPC grows the window and buffers the responses
	conn, err := grpc.NewClient(found.Target(), grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithStaticStreamWindowSize(window))
	require.NoError(t, err)
	defer conn.Close()
	ended := make(chan error, scans)
	read := make(chan struct{})
	for range scans {
		s, err := conn.NewStream(t.Context(), &grpc.StreamDesc{}, "/tikvpb.Tikv/RawScan")
		require.NoError(t, err)
		require.NoError(t, s.SendMsg(&kvrpcpb.RawScanRequest{Context: reqCtx, Limit: values}))
		go func() {
			<-read
			ended <- s.RecvMsg(&kvrpcpb.RawScanResponse{})
		}()
	}
	require.Eventually(t, func() bool { return responded.Load() >= 4 }, time.Minute, time.Millisecond)
	for range scans {
		pairs, err := kv.Scan(t.Context(), nil, nil, values)
		require.NoError(t, err)
		require.Len(t, pairs, values)
		require.NoError(t, kv.Put(t.Context(), []byte("small"), nil))
	}
	require.LessOrEqual(t, responded.Load(), int64(scans+unreadMost))
	close(read)
	for range scans {
		require.NoError(t, <-ended)
	}
	got := &kvrpcpb.RawScanResponse{}
	scan := &kvrpcpb.RawScanRequest{Context: reqCtx, Limit: values}
	require.NoError(t, conn.Invoke(t.Context(), "/tikvpb.Tikv/RawScan", scan, got))
	require.Nil(t, got.GetRegionError().GetServerIsBusy(), "responses that were read must no longer count")
}
