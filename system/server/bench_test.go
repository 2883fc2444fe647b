package server_test

import (
	"fmt"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"ordeal/cluster/clustertest"
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/tikvpb"
	"ordeal/world"
)

// BenchmarkBatchCommands measures puts and gets on one stream, with 64 calls per message, as TiKV's
// client sends them under load. The stores, PD and the client share the machine.
func BenchmarkBatchCommands(b *testing.B) {
	const perMessage, messages = 64, 8
	c := clustertest.Start(b, nil)
	conn, reqCtx := dialLeader(b, c)
	for name, request := range map[string]func(key []byte) *tikvpb.BatchCommandsRequest_Request{
		"put": func(key []byte) *tikvpb.BatchCommandsRequest_Request {
			return &tikvpb.BatchCommandsRequest_Request{Cmd: &tikvpb.BatchCommandsRequest_Request_RawPut{
				RawPut: &kvrpcpb.RawPutRequest{Context: reqCtx, Key: key, Value: make([]byte, 128)},
			}}
		},
		"get": func(key []byte) *tikvpb.BatchCommandsRequest_Request {
			return &tikvpb.BatchCommandsRequest_Request{Cmd: &tikvpb.BatchCommandsRequest_Request_RawGet{
				RawGet: &kvrpcpb.RawGetRequest{Context: reqCtx, Key: key},
			}}
		},
	} {
		b.Run(name, func(b *testing.B) {
			stream, err := conn.NewStream(b.Context(), &grpc.StreamDesc{ClientStreams: true, ServerStreams: true},
				"/tikvpb.Tikv/BatchCommands")
			require.NoError(b, err)
			slots := make(chan struct{}, perMessage*messages)
			var receiver sync.WaitGroup
			receiver.Go(func() {
				for done := 0; done < b.N; {
					got := &tikvpb.BatchCommandsResponse{}
					if err := stream.RecvMsg(got); err != nil {
						b.Error(err)
						return
					}
					for range got.GetResponses() {
						<-slots
						done++
					}
				}
			})
			batch := &tikvpb.BatchCommandsRequest{}
			for i := range b.N {
				slots <- struct{}{}
				batch.RequestIds = append(batch.RequestIds, uint64(i))
				batch.Requests = append(batch.Requests, request(fmt.Appendf(nil, "%08d", i%100_000)))
				if len(batch.Requests) == perMessage || i == b.N-1 {
					require.NoError(b, stream.SendMsg(batch))
					batch.Reset()
				}
			}
			receiver.Wait()
		})
	}
}

// dialLeader connects to the leader of the first region, and returns the request context for calls to
// it.
func dialLeader(b testing.TB, c *clustertest.Cluster) (*grpc.ClientConn, *kvrpcpb.Context) {
	b.Helper()
	dial := func(at string) *grpc.ClientConn {
		conn, err := grpc.NewClient(at, grpc.WithTransportCredentials(insecure.NewCredentials()))
		require.NoError(b, err)
		b.Cleanup(func() { require.NoError(b, conn.Close()) })
		return conn
	}
	got := &pdpb.GetRegionResponse{}
	pd := dial(c.PDs[0])
	for got.GetLeader().GetStoreId() == 0 {
		require.NoError(b, pd.Invoke(b.Context(), "/pdpb.PD/GetRegion", &pdpb.GetRegionRequest{}, got))
	}
	return dial(c.Stores[world.NodeID(got.GetLeader().GetStoreId())]), &kvrpcpb.Context{
		RegionId:               got.GetRegion().GetId(),
		Peer:                   got.GetLeader(),
		MaxExecutionDurationMs: 20_000,
		RegionEpoch: &metapb.RegionEpoch{
			ConfVer: got.GetRegion().GetRegionEpoch().GetConfVer(),
			Version: got.GetRegion().GetRegionEpoch().GetVersion(),
		},
	}
}
