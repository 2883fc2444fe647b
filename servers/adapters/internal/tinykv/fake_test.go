package tinykv

import (
	"context"
	"errors"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"

	"ordeal/servers"
	"ordeal/servers/internal/network"
)

// fakeCluster is the ID that the fake scheduler requires.
const fakeCluster = 77

// fake is a scheduler, and two stores with the IDs 1 and 2.
type fake struct {
	network.Network
	scheduler string
	stores    []store

	// mu guards the fields below, and is held during calls of serve.
	mu sync.Mutex
	// region is the only one that the scheduler knows. It names the first peer as the leader.
	region region
	// schedulerDown makes all calls of the scheduler fail.
	schedulerDown bool
	// serve returns the response of a store.
	serve func(putRequest) (rawResponse, error)
	// requests lists the requests that the stores have received.
	requests []putRequest
}

// listen returns a listener on a free port.
func listen(t *testing.T) net.Listener {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	return l
}

// startServer passes all calls to the handler until the test ends, and returns their address.
func startServer(t *testing.T, handler grpc.StreamHandler) string {
	l := listen(t)
	server := grpc.NewServer(grpc.ForceServerCodec(codec{}), grpc.UnknownServiceHandler(handler))
	go func() { _ = server.Serve(l) }()
	t.Cleanup(server.Stop)
	return l.Addr().String()
}

// newFake starts the servers, and returns a client that is assigned to the first store.
func newFake(t *testing.T, serve func(putRequest) (rawResponse, error)) (*fake, *client) {
	f := &fake{serve: serve}
	f.region = region{ID: 5, Epoch: epoch{3, 1}, Peers: []peer{{ID: 11, Store: 1}, {ID: 12, Store: 2}}}
	f.stores = []store{{1, startServer(t, f.handleStore)}, {2, startServer(t, f.handleStore)}}
	f.scheduler = startServer(t, f.handleScheduler)
	o := options{Schedulers: f.scheduler, RegionSize: 2 * fillerSize, SplitSize: splitSizeMin}
	c, err := newClient(f.stores[0].Address, o)
	require.NoError(t, err)
	t.Cleanup(c.Close)
	return f, c
}

// testContext has a deadline that no call should reach.
func testContext(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	return ctx
}

// Addr implements network.Network for the stores.
func (f *fake) Addr(node, _ int) string { return f.stores[node-1].Address }

// nodes returns the nodes of the stores.
func (f *fake) nodes() []*servers.Node {
	all := []*servers.Node{servers.NodeFor(servers.Node{ID: 1}, f), servers.NodeFor(servers.Node{ID: 2}, f)}
	all[0].All = all
	return all
}

// locked calls change with f.mu held.
func (f *fake) locked(change func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	change()
}

// received returns the requests that the stores have received.
func (f *fake) received() (all []putRequest) {
	f.locked(func() { all = f.requests })
	return all
}

func (f *fake) handleStore(_ any, stream grpc.ServerStream) error {
	var request putRequest
	if err := stream.RecvMsg(&request); err != nil {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.requests = append(f.requests, request)
	response, err := f.serve(request)
	if err != nil {
		return err
	}
	return stream.SendMsg(response)
}

// handleScheduler responds to each request of a stream. It responds to a heartbeat without an order.
func (f *fake) handleScheduler(_ any, stream grpc.ServerStream) error {
	method, _ := grpc.MethodFromServerStream(stream)
	for {
		var request headerResponse
		if stream.RecvMsg(&request) != nil {
			return nil
		}
		response, err := f.respond(method, request.Header)
		if err != nil {
			return err
		}
		if err := stream.SendMsg(response); err != nil {
			return err
		}
	}
}

func (f *fake) respond(method string, h header) (any, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	self := member{Name: "scheduler", ID: 9, ClientURLs: []string{urlPrefix + f.scheduler}}
	switch {
	case f.schedulerDown:
		return nil, errors.New("not leader")
	case method == getMembers:
		return membersResponse{Header: header{Cluster: fakeCluster}, Members: []member{self}, Leader: &self}, nil
	case h.Cluster != fakeCluster:
		return nil, errors.New("wrong cluster")
	}
	return map[string]any{
		allocID:         idResponse{ID: 40},
		getAllStores:    storesResponse{Stores: f.stores},
		getRegion:       regionStatus{Region: f.region, Leader: f.region.Peers[0]},
		scanRegions:     regionsResponse{Regions: []region{f.region}, Leaders: f.region.Peers[:1]},
		regionHeartbeat: heartbeatResponse{Header: h},
	}[method], nil
}
