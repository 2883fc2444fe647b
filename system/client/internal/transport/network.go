// Package transport carries the calls of a client.Client over gRPC. A Network holds the connections,
// and each concurrent operation uses them through a Caller of its own.
package transport

import (
	"crypto/tls"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/keepalive"

	"ordeal/internal/proto/metapb"
	"ordeal/system/internal/pdleader"
	"ordeal/world"
)

const (
	// aliveEvery and aliveMax find connections whose other end is gone.
	aliveEvery, aliveMax = 10 * time.Second, 3 * time.Second
	// messageBytesMax bounds an answer.
	messageBytesMax = 64 << 20
	// firstPDNode is what nodes count from that stand for addresses of PD; stores count from 1.
	firstPDNode world.NodeID = 1 << 62
)

// Network holds the connections of a client, one for each node. It is safe for concurrent use.
type Network struct {
	begin   time.Time
	options []grpc.DialOption
	// looks are questions about the PD members that are under way.
	looks sync.WaitGroup
	// clusterID goes with each request. It is 0 until PD has answered for the first time.
	clusterID atomic.Uint64

	mu         sync.Mutex
	closed     bool
	at         map[world.NodeID]string
	conns      map[string]*grpc.ClientConn
	streams    map[*grpc.ClientConn]*stream
	timestamps map[world.NodeID]*timestamps
	// members is guarded by mu.
	members members
}

// New returns a Network for the cluster with these PD members. If clusterID is 0, the first
// response from PD sets it. secure may be nil. Connections are opened on first use.
func New(pdMembers []string, clusterID uint64, secure *tls.Config) *Network {
	creds := insecure.NewCredentials()
	if secure != nil {
		creds = credentials.NewTLS(secure)
	}
	n := &Network{
		begin: time.Now(), at: map[world.NodeID]string{}, conns: map[string]*grpc.ClientConn{},
		streams: map[*grpc.ClientConn]*stream{}, timestamps: map[world.NodeID]*timestamps{},
		options: []grpc.DialOption{
			grpc.WithTransportCredentials(creds), grpc.WithDisableRetry(), grpc.WithStatsHandler(sentHandler{}),
			grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(messageBytesMax)),
			grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: aliveEvery, Timeout: aliveMax}),
		},
	}
	n.clusterID.Store(clusterID)
	for _, at := range pdMembers {
		n.members.given = append(n.members.given, n.pdMember(at))
	}
	n.members.finder = pdleader.New(n.members.given)
	return n
}

var errClosed = errors.New("the client is closed")

// conn returns the connection to a node, which connects by itself.
func (n *Network) conn(id world.NodeID) (*grpc.ClientConn, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	at := n.at[id]
	if c := n.conns[at]; c != nil {
		return c, nil
	}
	if n.closed {
		return nil, errClosed
	}
	if at == "" {
		return nil, fmt.Errorf("store %d tells no address for clients", id)
	}
	c, err := grpc.NewClient("passthrough:///"+at, n.options...)
	if err != nil {
		return nil, err
	}
	n.conns[at] = c
	return c, nil
}

// stream returns the stream to a store, a new one if the last one has ended.
func (n *Network) stream(id world.NodeID) (*stream, error) {
	conn, err := n.conn(id)
	if err != nil {
		return nil, err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	s := n.streams[conn]
	if s == nil || s.ended() {
		s = newStream()
		n.streams[conn] = s
		go s.run(conn)
	}
	return s, nil
}

func (n *Network) timestampsOf(id world.NodeID) *timestamps {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.timestamps[id] == nil {
		n.timestamps[id] = &timestamps{}
	}
	return n.timestamps[id]
}

// place notes where clients reach a store, and puts the form of address into it that package system/kvclient reads.
func (n *Network) place(s *metapb.Store) {
	if s == nil {
		return
	}
	id := world.NodeID(s.GetId())
	n.mu.Lock()
	n.at[id] = s.GetAddress()
	n.mu.Unlock()
	s.Address = world.Addr{Node: id}.String()
}

// Close closes all connections, which ends their calls.
func (n *Network) Close() error {
	defer n.looks.Wait() // closed connections end them
	n.mu.Lock()
	defer n.mu.Unlock()
	n.closed = true
	var errs []error
	for at, c := range n.conns {
		errs = append(errs, c.Close())
		delete(n.conns, at)
	}
	return errors.Join(errs...)
}
