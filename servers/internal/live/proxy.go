package live

import (
	"net"
	"sync/atomic"
	"time"

	"ordeal/world"
)

// firstProxyPort is the port of a run's first proxy. Later ones use the following ports.
const firstProxyPort = 21000

// NewProxyPort returns a port that no other proxy of the run uses.
func (r *Resources) NewProxyPort() int { return firstProxyPort + int(r.proxyPorts.Add(1)) - 1 }

// ObeyPartitions returns a listener whose connections stall while a partition separates the node that
// dials from the node for which the listener stands.
func (r *Resources) ObeyPartitions(l net.Listener, dialer, target world.NodeID) net.Listener {
	return proxyListener{Listener: l, route: proxyRoute{isCut: r.IsCut, dialer: dialer, target: target}}
}

// proxyRoute is the pair of nodes that a proxy connects.
type proxyRoute struct {
	// isCut reports whether a partition has cut a link.
	isCut func(from, to world.NodeID) bool
	// dialer is the node that dials, and target the one for which the proxy stands.
	dialer, target world.NodeID
}

// proxyListener accepts connections that obey the partitions between two nodes.
type proxyListener struct {
	net.Listener
	route proxyRoute
}

// Accept implements net.Listener.
func (l proxyListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &proxyConn{Conn: conn, route: l.route}, nil
}

// proxyConn is a connection of a proxyListener. A stall ignores its deadlines.
type proxyConn struct {
	net.Conn
	route proxyRoute
	// closed is set by Close, and ends a stall.
	closed atomic.Bool
}

// stallPollInterval is the interval at which a stalled connection checks its link.
const stallPollInterval = 50 * time.Millisecond

// stall waits until a link is not cut, or the connection is closed.
func (c *proxyConn) stall(from, to world.NodeID) {
	for c.route.isCut(from, to) && !c.closed.Load() {
		time.Sleep(stallPollInterval)
	}
}

// Read implements net.Conn. It holds back the data that arrives during a partition.
func (c *proxyConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.stall(c.route.dialer, c.route.target)
	return n, err
}

// Write implements net.Conn.
func (c *proxyConn) Write(b []byte) (int, error) {
	c.stall(c.route.target, c.route.dialer)
	return c.Conn.Write(b)
}

// Close implements net.Conn.
func (c *proxyConn) Close() error {
	c.closed.Store(true)
	return c.Conn.Close()
}
