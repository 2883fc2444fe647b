package server_test

import (
	"crypto/rand"
	"fmt"
	"io"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"ordeal/cluster"
	"ordeal/cluster/clustertest"
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/tikvpb"
	"ordeal/system/server"
	"ordeal/world"
)

const connsMax = 64

// TestHostileConnectionsDoNotBlockClients checks that a client keeps working while every port receives
// garbage, idle connections and unterminated messages.
func TestHostileConnectionsDoNotBlockClients(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, func(s *server.Config) { s.ConnsMax = connsMax })
	kv := connect(t, c, nil)
	require.NoError(t, kv.Put(t.Context(), []byte("a"), nil))
	ports := []string{c.PDs[0], c.Stores[1], c.Stores[2], c.Stores[3]}
	noise := make([]byte, 1<<20)
	_, err := rand.Read(noise)
	require.NoError(t, err)
	for _, at := range ports {
		for i := range 2 * connsMax {
			conn, err := net.Dial("tcp", at)
			require.NoError(t, err)
			defer conn.Close()
			switch i % 4 { // the other connections stay idle
			case 0:
				go func() { _, _ = conn.Write(noise) }()
			case 1:
				go func() { _, _ = conn.Write(append([]byte("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"), noise...)) }()
			}
		}
	}
	for i := range 100 {
		require.NoError(t, kv.Put(t.Context(), fmt.Append(nil, i), nil))
	}

	t.Log("idle connections time out and free their slots")
	require.Eventually(t, func() bool {
		late, err := net.Dial("tcp", c.Stores[1])
		require.NoError(t, err)
		defer late.Close()
		_, err = late.Write([]byte("GET /nothing HTTP/1.1\r\nHost: x\r\n\r\n"))
		if err != nil {
			return false
		}
		require.NoError(t, late.SetReadDeadline(time.Now().Add(time.Second)))
		reply := make([]byte, 8)
		_, err = io.ReadFull(late, reply)
		return err == nil && string(reply) == "HTTP/1.1"
	}, time.Minute, 50*time.Millisecond)
}

// TestOversizedMessages checks that an oversized message is rejected and that the server keeps
// serving.
func TestOversizedMessages(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, nil)
	conn, err := grpc.NewClient(c.Stores[1], grpc.WithTransportCredentials(insecure.NewCredentials()))
	require.NoError(t, err)
	defer conn.Close()
	put := &kvrpcpb.RawPutRequest{Key: []byte("a"), Value: make([]byte, 64<<20)}
	err = conn.Invoke(t.Context(), "/tikvpb.Tikv/RawPut", put, &kvrpcpb.RawPutResponse{})
	require.Equal(t, codes.ResourceExhausted, status.Code(err), err)
	kv := connect(t, c, nil)
	require.NoError(t, kv.Put(t.Context(), []byte("a"), nil))
}

func TestUnsupportedMethods(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, nil)
	conn, err := grpc.NewClient(c.Stores[1], grpc.WithTransportCredentials(insecure.NewCredentials()))
	require.NoError(t, err)
	defer conn.Close()
	refusal := &kvrpcpb.RawGetResponse{} // its error has the same field number
	require.NoError(t, conn.Invoke(t.Context(), "/tikvpb.Tikv/UnsafeDestroyRange", &kvrpcpb.RawGetRequest{}, refusal))
	require.Contains(t, refusal.GetError(), "does not implement UnsafeDestroyRange")
	for _, method := range []string{"/tikvpb.Tikv/CheckLeader", "/pdpb.PD/GetRegion", "/other.Service/Call"} {
		err = conn.Invoke(t.Context(), method, &kvrpcpb.RawGetRequest{}, &kvrpcpb.RawGetResponse{})
		require.Equal(t, codes.Unimplemented, status.Code(err))
		require.ErrorContains(t, err, "unsupported method "+method+": ")
	}
	stream, err := conn.NewStream(t.Context(), &grpc.StreamDesc{ClientStreams: true, ServerStreams: true},
		"/tikvpb.Tikv/BatchCommands")
	require.NoError(t, err)
	require.NoError(t, stream.SendMsg(&tikvpb.BatchCommandsRequest{RequestIds: []uint64{1}}))
	require.Equal(t, codes.InvalidArgument, status.Code(stream.RecvMsg(&tikvpb.BatchCommandsResponse{})))
}

func TestPublicAddressRequiresTLS(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, nil)
	members := func() map[world.NodeID]string { return map[world.NodeID]string{cluster.PDNode: c.PDs[0]} }
	s, err := server.New(server.Config{World: c.World, Node: 1, IsStore: true, Members: members})
	require.NoError(t, err)
	ln, err := net.Listen("tcp", "0.0.0.0:0")
	require.NoError(t, err)
	require.ErrorContains(t, s.Serve(ln), "is reachable from other machines")
}
