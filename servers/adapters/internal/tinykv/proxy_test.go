package tinykv

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"

	"ordeal/servers"
)

// startProxy returns a proxy in front of the fake's scheduler, and its address.
func startProxy(t *testing.T, f *fake) (*proxy, string) {
	p := new(proxy)
	t.Cleanup(p.Close)
	l := listen(t)
	return p, p.serve([]entrance{{listener: l, address: l.Addr().String(), target: f.scheduler}})[0]
}

func TestProxyStandsForTheScheduler(t *testing.T) {
	t.Parallel()
	f, c := newFake(t, nil)
	_, address := startProxy(t, f)
	s := &schedulerClient{conns: c.conns, addresses: []string{address}}

	members, err := s.members(testContext(t), address)
	require.NoError(t, err)
	self := member{Name: "scheduler", ID: 9, ClientURLs: []string{urlPrefix + address}}
	want := membersResponse{Header: header{Cluster: fakeCluster}, Members: []member{self}, Leader: &self}
	require.Equal(t, want, members)

	var id idResponse
	require.NoError(t, s.call(testContext(t), allocID, "", &id))
	require.EqualValues(t, 40, id.ID)
	f.locked(func() { f.schedulerDown = true })
	require.EqualError(t, s.call(testContext(t), allocID, "", &id), "scheduler: not leader")
}

func TestProxyInsertsOrders(t *testing.T) {
	t.Parallel()
	f, c := newFake(t, nil)
	p, address := startProxy(t, f)
	conn := newConn(address)
	defer conn.Close()
	ctx := testContext(t)
	stream, err := conn.NewStream(ctx, &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, regionHeartbeat)
	require.NoError(t, err)

	change := servers.ShardChange{Role: servers.TransferShard, Shard: servers.Shard{ID: "5", Epoch: []uint64{3, 1}}}
	o, err := c.newOrder(ctx, change, f.nodes()[1])
	require.NoError(t, err)
	submitted := make(chan error, 1)
	go func() { submitted <- p.orders.submit(ctx, o) }()

	// The scheduler responds to each heartbeat, so the loop ends with the first one after the submission.
	heartbeat := regionStatus{Header: header{Cluster: fakeCluster}, Region: f.region, Leader: f.region.Peers[0]}
	var response heartbeatResponse
	for response.Transfer == nil {
		require.NoError(t, stream.SendMsg(heartbeat))
		require.NoError(t, stream.RecvMsg(&response))
	}
	require.Equal(t, heartbeatResponse{
		Header:   heartbeat.Header,
		Transfer: &transfer{Peer: peer{ID: 12, Store: 2}},
		Region:   5,
		Epoch:    epoch{3, 1},
		Leader:   peer{ID: 11, Store: 1},
	}, response)
	require.NoError(t, <-submitted)
}

func TestOrdersSuitTheirRegion(t *testing.T) {
	t.Parallel()
	heartbeat := regionStatus{Region: region{Epoch: epoch{ConfVersion: 3}, Peers: []peer{{11, 1}, {12, 2}}}}
	for o, want := range map[order]*peerChange{
		{role: servers.AddReplica, confVersion: 3, peer: peer{40, 3}}:       {Peer: peer{40, 3}},
		{role: servers.RemoveReplica, confVersion: 3, peer: peer{Store: 2}}: {Peer: peer{12, 2}, Remove: true},
		{role: servers.AddReplica, confVersion: 3, peer: peer{40, 2}}:       nil,
		{role: servers.AddReplica, confVersion: 2, peer: peer{40, 3}}:       nil,
		{role: servers.RemoveReplica, confVersion: 3, peer: peer{Store: 3}}: nil,
		{role: servers.TransferShard, confVersion: 3, peer: peer{Store: 3}}: nil,
	} {
		response, err := o.responseTo(heartbeat)
		require.Equal(t, want, response.Change, o)
		require.Equal(t, want == nil, err != nil, o)
	}
}

func TestExpiredOrderIsWithdrawn(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	var q orders
	require.ErrorIs(t, q.submit(ctx, order{region: 5}), context.Canceled)
	require.Empty(t, q.pending)
}
