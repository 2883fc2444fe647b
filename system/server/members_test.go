package server_test

import (
	"net"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"ordeal/cluster"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/system/server"
	"ordeal/world"
	"ordeal/world/real"
)

// TestJoiningMemberIsUnavailable checks that a member never reports the cluster ID 0. TiKV's client
// (tikv/pd/client v0.0.0-20260609141937) would not start, although the other members are healthy.
func TestJoiningMemberIsUnavailable(t *testing.T) {
	t.Parallel()
	const joining = cluster.PDNode + 1
	cfg := cluster.DefaultRealConfig()
	cfg.PD.Join = true
	addrs := map[world.NodeID]string{joining: "127.0.0.1:0"}
	node, err := cluster.StartSingleNode(cfg, t.TempDir(), joining, real.Config{Listen: addrs})
	require.NoError(t, err)
	defer func() { require.NoError(t, node.World.Shutdown()) }()

	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	members := func() map[world.NodeID]string { return map[world.NodeID]string{joining: ln.Addr().String()} }
	s, err := server.New(server.Config{World: node.World, Node: joining, Members: members})
	require.NoError(t, err)
	go func() { _ = s.Serve(ln) }() // the call below shows that it serves
	defer s.Stop()

	conn, err := grpc.NewClient(ln.Addr().String(), grpc.WithTransportCredentials(insecure.NewCredentials()))
	require.NoError(t, err)
	defer conn.Close()
	err = conn.Invoke(t.Context(), "/pdpb.PD/GetMembers", &pdpb.GetMembersRequest{}, &pdpb.GetMembersResponse{})
	require.Equal(t, codes.Unavailable, status.Code(err))
	require.ErrorContains(t, err, "has not joined a cluster")
}
