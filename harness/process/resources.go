package process

import (
	"errors"
	"net"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"ordeal/harness/internal/network"
	"ordeal/harness/simproc"
	"ordeal/world"
)

// ErrNoRun is the error for a node that is not part of a run in progress, such as one of
// ExampleNodes.
var ErrNoRun = errors.New("the node is not part of a run in progress")

// resources holds what an adapter keeps in the harness's process for the duration of a run. It is
// shared by the nodes of that run.
type resources struct {
	// links holds the faults of the run's network.
	links *links
	// listeners counts the calls of ListenAs.
	listeners atomic.Int32

	// mu guards the fields below.
	mu sync.Mutex
	// all has at most one value of each type.
	all []interface{ Close() }
	// closed is set at the end of the run.
	closed bool
}

// Resource returns the value of type T that belongs to n's run, such as a proxy that all nodes share.
// The first call in a run creates it, and the end of the run closes it. The error is ErrNoRun or nil.
func Resource[T interface{ Close() }](n *Node, create func() T) (none T, err error) {
	r := n.resources
	if r == nil {
		return none, ErrNoRun
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closed {
		return none, ErrNoRun
	}
	for _, value := range r.all {
		if found, ok := value.(T); ok {
			return found, nil
		}
	}
	created := create()
	r.all = append(r.all, created)
	return created, nil
}

// close closes all values, the newest first. r may be nil.
func (r *resources) close() {
	if r == nil {
		return
	}
	r.mu.Lock()
	all := r.all
	r.all = nil
	r.closed = true
	r.mu.Unlock()
	for _, value := range slices.Backward(all) {
		value.Close()
	}
}

// firstProxyPort is the port of a run's first call of ListenAs. Later calls use the following ports.
const firstProxyPort = 21000

// ListenAs returns a listener in the harness's process, and the address at which n reaches it. It is
// for a proxy between n and the node other. The caller must close the listener by the end of the run.
//
// Its connections stall while a partition separates n from other. They also suffer the faults of the
// links between n and the clients.
func (n *Node) ListenAs(other *Node) (listener net.Listener, address string, err error) {
	r := n.resources
	if r == nil {
		return nil, "", ErrNoRun
	}
	port := firstProxyPort + int(r.listeners.Add(1)) - 1
	bind := net.JoinHostPort(simproc.IP(len(n.All)+1), strconv.Itoa(port))
	address = bind
	if !n.Settings.Simulated {
		bind = n.net.Listen(network.Clients, port)
		address = n.net.Addr(network.Clients, port)
	}
	listener, err = net.Listen("tcp", bind)
	if err != nil {
		return nil, "", err
	}
	inbound := directedLink{from: world.NodeID(n.ID), to: world.NodeID(other.ID)}
	return proxyListener{Listener: listener, links: r.links, inbound: inbound}, address, nil
}

// proxyListener accepts connections that obey the partitions between two nodes.
type proxyListener struct {
	net.Listener
	links *links
	// inbound leads from the node that dials to the node for which the listener stands.
	inbound directedLink
}

// Accept implements net.Listener.
func (l proxyListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &proxyConn{Conn: conn, links: l.links, inbound: l.inbound}, nil
}

// proxyConn is a connection of a proxyListener. A stall ignores its deadlines.
type proxyConn struct {
	net.Conn
	links   *links
	inbound directedLink
	// closed is set by Close, and ends a stall.
	closed atomic.Bool
}

// stallPollInterval is the interval at which a stalled connection checks its link.
const stallPollInterval = 50 * time.Millisecond

// stall waits until a link is not cut, or the connection is closed.
func (c *proxyConn) stall(l directedLink) {
	for c.links.isCut(l) && !c.closed.Load() {
		time.Sleep(stallPollInterval)
	}
}

// Read implements net.Conn. It holds back the data that arrives during a partition.
func (c *proxyConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.stall(c.inbound)
	return n, err
}

// Write implements net.Conn.
func (c *proxyConn) Write(b []byte) (int, error) {
	c.stall(directedLink{from: c.inbound.to, to: c.inbound.from})
	return c.Conn.Write(b)
}

// Close implements net.Conn.
func (c *proxyConn) Close() error {
	c.closed.Store(true)
	return c.Conn.Close()
}

// isCut reports whether a partition has cut a link.
func (s *links) isCut(l directedLink) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.cut[l]
}
