// Package transport carries the calls of a client.Client to the nodes. A Network holds the
// connections, and each concurrent operation uses them through its own Caller.
//
// Calls to stores and requests for timestamps travel in frames; see package multiplex. gRPC carries the
// others, and all calls to a node that does not accept frames.
package transport

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/keepalive"

	"ordeal/internal/kv/multiplex"
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/socket"
	"ordeal/internal/xslices"
	"ordeal/system/internal/pdleader"
	"ordeal/system/kvclient"
	"ordeal/world"
)

const (
	// keepaliveInterval is the idle time after which the client pings a node.
	keepaliveInterval = 10 * time.Second
	// keepaliveTimeout is how long it waits for the response before it closes the connection.
	keepaliveTimeout = 3 * time.Second
	// reconnectDelayMin is the first pause between two attempts to connect to a node.
	reconnectDelayMin = 100 * time.Millisecond
	// connectTimeout limits one such attempt. It is gRPC's default.
	connectTimeout = 20 * time.Second
	// windowBytes is the flow-control window, which is as large as gRPC's dynamic one can get.
	windowBytes = 16 << 20
	// bufferBytes is the size of the largest read or write of a connection.
	bufferBytes = 128 << 10
	// targetPrefix makes gRPC dial an address as it is.
	targetPrefix = "passthrough:///"
	// firstPDNode is the first node ID assigned to PD addresses. Store IDs start at 1.
	firstPDNode world.NodeID = 1 << 62
)

// Network holds the connections of a client, one for each node. It is safe for concurrent use.
type Network struct {
	// storeLatency is the time that the calls on streams take.
	storeLatency movingLatency
	// startTime is the origin of the clock that Caller.Now reports.
	startTime time.Time
	options   []grpc.DialOption
	// refreshes tracks the member list refreshes in progress.
	refreshes sync.WaitGroup
	// clusterID is sent with each request. Unless configured, it is 0 until PD first responds.
	clusterID atomic.Uint64
	// secure is nil if the connections are not encrypted.
	secure *tls.Config
	// waiting counts the callers that wait for stores.
	waiting atomic.Int32
	// ctx is canceled by Close.
	ctx    context.Context
	cancel context.CancelFunc

	// mu guards the fields below.
	mu     sync.Mutex
	closed bool
	// addrs holds the host:port of each node. Stores have their own IDs, and PD addresses are
	// numbered from firstPDNode.
	addrs map[world.NodeID]string
	// conns is keyed by address, so a store that has moved gets a new connection.
	conns map[string]*grpc.ClientConn
	// streams holds the latest stream of each lane, which may have ended.
	streams    map[lane]*stream
	timestamps map[world.NodeID]*timestampBatcher
	members    members
}

// lane identifies a stream to a store. Large calls have one of their own, so that they do not delay others.
type lane struct {
	conn   *grpc.ClientConn
	isBulk bool
}

// New returns a Network for the cluster with these PD members. If clusterID is 0, the first
// response from PD sets it. secure may be nil. Connections are opened on first use.
func New(pdMembers []string, clusterID uint64, secure *tls.Config) *Network {
	creds := insecure.NewCredentials()
	if secure != nil {
		creds = credentials.NewTLS(secure)
	}
	delays := backoff.DefaultConfig
	delays.BaseDelay, delays.MaxDelay = reconnectDelayMin, kvclient.ReconnectDelayMax
	n := &Network{
		startTime:  time.Now(),
		secure:     secure,
		addrs:      map[world.NodeID]string{},
		conns:      map[string]*grpc.ClientConn{},
		streams:    map[lane]*stream{},
		timestamps: map[world.NodeID]*timestampBatcher{},
		options: []grpc.DialOption{
			// Only package kvclient may retry, since it knows which calls are safe to repeat.
			grpc.WithDisableRetry(),
			grpc.WithConnectParams(grpc.ConnectParams{Backoff: delays, MinConnectTimeout: connectTimeout}),
			grpc.WithTransportCredentials(socketCredentials{creds}),
			// With dynamic windows, gRPC would follow most responses with a ping.
			grpc.WithInitialWindowSize(windowBytes),
			grpc.WithInitialConnWindowSize(windowBytes),
			grpc.WithReadBufferSize(bufferBytes),
			grpc.WithWriteBufferSize(bufferBytes),
			grpc.WithStatsHandler(sentHandler{}),
			grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(region.ResponseMessageBytesMax)),
			grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: keepaliveInterval, Timeout: keepaliveTimeout}),
		},
	}
	n.ctx, n.cancel = context.WithCancel(context.Background())
	n.clusterID.Store(clusterID)
	n.members.configured = xslices.Map(pdMembers, n.pdMember)
	n.members.finder = pdleader.New(n.members.configured)
	return n
}

// socketCredentials puts package socket below the credentials of a connection. A dialer could do so too,
// but would disable gRPC's support for proxies.
type socketCredentials struct {
	credentials.TransportCredentials
}

// ClientHandshake implements credentials.TransportCredentials.
func (s socketCredentials) ClientHandshake(
	ctx context.Context, authority string, c net.Conn,
) (net.Conn, credentials.AuthInfo, error) {
	return s.TransportCredentials.ClientHandshake(ctx, authority, socket.Wrap(c))
}

// Clone implements credentials.TransportCredentials.
func (s socketCredentials) Clone() credentials.TransportCredentials {
	return socketCredentials{s.TransportCredentials.Clone()}
}

var errClosed = errors.New("the client is closed")

// conn returns the connection to a node. The connection is established lazily.
func (n *Network) conn(id world.NodeID) (*grpc.ClientConn, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	at := n.addrs[id]
	if c := n.conns[at]; c != nil {
		return c, nil
	}
	if n.closed {
		return nil, errClosed
	}
	if at == "" {
		return nil, fmt.Errorf("store %d has no client address", id)
	}
	c, err := grpc.NewClient(targetPrefix+at, n.options...)
	if err != nil {
		return nil, err
	}
	n.conns[at] = c
	return c, nil
}

// stream returns the stream for a call to a store, opening a new one if the previous stream has ended.
func (n *Network) stream(id world.NodeID, call wire.Call) (*stream, error) {
	conn, err := n.conn(id)
	if err != nil {
		return nil, err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	_, isSwap := call.(*kvrpcpb.RawCASRequest)
	l := lane{conn: conn, isBulk: multiplex.IsUnary(call) && !isSwap}
	s := n.streams[l]
	if s == nil || s.isEnded() {
		s = newStream()
		n.streams[l] = s
		go s.run(n, conn)
	}
	return s, nil
}

// timestampBatcherFor returns the batcher for a PD member, creating it on first use.
func (n *Network) timestampBatcherFor(id world.NodeID) *timestampBatcher {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.timestamps[id] == nil {
		n.timestamps[id] = &timestampBatcher{net: n}
	}
	return n.timestamps[id]
}

// registerStore records a store's client address, and replaces it in s with the node address format
// that package kvclient expects.
func (n *Network) registerStore(s *metapb.Store) {
	if s == nil {
		return
	}
	id := world.NodeID(s.GetId())
	n.mu.Lock()
	n.addrs[id] = s.GetAddress()
	n.mu.Unlock()
	s.Address = world.Addr{Node: id}.String()
}

// Close closes all connections, which aborts their calls.
func (n *Network) Close() error {
	defer n.refreshes.Wait() // closing the connections ends the refreshes
	n.mu.Lock()
	defer n.mu.Unlock()
	n.closed = true
	n.cancel()
	var errs []error
	for at, c := range n.conns {
		errs = append(errs, c.Close())
		delete(n.conns, at)
	}
	return errors.Join(errs...)
}
