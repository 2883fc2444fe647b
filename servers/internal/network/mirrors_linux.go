package network

import (
	"fmt"
	"net"
	"strconv"

	"golang.org/x/sys/unix"
)

// mirrors add latency at the byte stream level. While a link has latency, each of its nodes
// connects to a mirror of the other: a namespace with the other node's address and listeners on its
// ports. The mirror acknowledges data immediately, so TCP sees no delay. The bytes are then
// forwarded to the other node's mirror, which delivers them from the sender's address.
//
// A connection from node A to node B thus has three parts:
//
//	A -> B's address in A's mirror -> pipes -> A's address in B's mirror -> B
//
// The methods require namespaces.mu, except for connect.
type mirrors struct {
	net *namespaces
	// pipes adds only the latency. The packets between a node and its mirror still pass the switch,
	// which applies the other faults.
	pipes *pipes
	// byNode holds each mirror by the node that connects to it.
	byNode map[int]*netns
	// listeners holds the open listeners.
	listeners map[endpoint]net.Listener
}

// endpoint is a port of the path's destination node, as seen from its source node.
type endpoint struct {
	path
	port int
}

// enable sets up the mirrors for a link with latency. Everything except the listeners is kept for
// reuse.
func (m *mirrors) enable(p path) error {
	for _, p := range []path{p, p.reverse()} {
		if err := m.addAddress(p); err != nil {
			return fmt.Errorf("mirror node %d for node %d: %w", p.to, p.from, err)
		}
	}
	// A listener connects through the mirror of its peer, so both must exist by now.
	for _, p := range []path{p, p.reverse()} {
		for _, port := range m.net.ports[p.to] {
			if err := m.listen(endpoint{path: p, port: port}); err != nil {
				return fmt.Errorf("mirror port %d of node %d for node %d: %w", port, p.to, p.from, err)
			}
		}
	}
	return nil
}

// disable resets the connections that pass through the link's mirrors.
func (m *mirrors) disable(p path) {
	for e, l := range m.listeners {
		if e.path == p || e.path == p.reverse() {
			l.Close()
			delete(m.listeners, e)
		}
	}
	m.pipes.reset(p)
}

// addAddress adds the address of the path's destination to the mirror of its source.
func (m *mirrors) addAddress(p path) error {
	mirror := m.byNode[p.from]
	if mirror == nil {
		var err error
		mirror, err = newNetns(unix.CLONE_NEWNET)
		if err != nil {
			return err
		}
		if err := m.net.attach("m"+strconv.Itoa(p.from), mirror, mirrorMAC(p.from)); err != nil {
			return err
		}
		if err := mirror.setNeighbor(p.from, nodeMAC(p.from)); err != nil {
			return err
		}
		m.byNode[p.from] = mirror
	}
	return mirror.assignAddress(p.to)
}

// listen accepts the connections to an endpoint in the mirror of its source, unless it already
// does.
func (m *mirrors) listen(e endpoint) error {
	if m.listeners[e] != nil {
		return nil
	}
	peerMirror := m.byNode[e.to]
	return m.byNode[e.from].runInside(func() error {
		l, err := net.ListenTCP("tcp4", &net.TCPAddr{IP: address(e.to), Port: e.port})
		if err != nil {
			return err
		}
		m.listeners[e] = l
		go serve(l, func(near *net.TCPConn) { m.connect(e, near, peerMirror) })
		return nil
	})
}

// connect forwards a connection to the real node.
func (m *mirrors) connect(e endpoint, near *net.TCPConn, peerMirror *netns) {
	var far *net.TCPConn
	err := peerMirror.runInside(func() (err error) {
		me := &net.TCPAddr{IP: address(e.from)}
		to := &net.TCPAddr{IP: address(e.to), Port: e.port}
		far, err = net.DialTCP("tcp4", me, to)
		return err
	})
	if err != nil {
		abort(near)
		return
	}
	m.pipes.forward(e.path, near, far)
}

// close resets all connections, and releases the listeners and the namespaces.
func (m *mirrors) close() {
	m.pipes.close()
	for _, l := range m.listeners {
		l.Close()
	}
	for _, mirror := range m.byNode {
		mirror.close()
	}
}
