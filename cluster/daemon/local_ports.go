package daemon

import (
	"errors"
	"fmt"
	"net"
)

const (
	// storePortOffset is the distance between the client ports of a PD member and of the store with
	// the same ID.
	storePortOffset = 10
	// peerPortOffset is the distance between a node's client port and its peer port.
	peerPortOffset = 50
)

// ReservePort returns a local address on which another process can listen, or an error if the port
// is in use. Zero selects a free port.
//
// A port that was merely closed could be given to any program that asks for a free one. ReservePort
// therefore leaves a connection to it in the TIME_WAIT state, during which (one minute) Linux
// grants the port only to listeners that name it and set SO_REUSEADDR, as Go's do.
func ReservePort(port int) (string, error) {
	l, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", port))
	if err != nil {
		return "", err
	}
	defer l.Close()
	client, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		return "", err
	}
	defer client.Close()
	server, err := l.Accept()
	if err != nil {
		return "", err
	}
	err = server.Close() // the side that closes first enters TIME_WAIT
	return l.Addr().String(), err
}

// choosePorts assigns each node a client port above the given first port, and a peer port that is
// higher by peerPortOffset. If first is 0 or any of these ports is in use, all nodes get free ports
// instead. For example, a first port of 7400 gives the PD members the client ports 7401 to 7403,
// and the stores 7411 to 7413.
func choosePorts(first int) (Topology, error) {
	if first > 0 {
		if topo, err := reserveTopology(first, first+storePortOffset); err == nil {
			return topo, nil
		}
	}
	topo, err := reserveTopology(0, 0)
	if err != nil {
		return topo, fmt.Errorf("no free port: %w", err)
	}
	return topo, nil
}

// reserveTopology reserves the ports of all nodes, above the given base for each role.
func reserveTopology(pdBase, storeBase int) (topo Topology, err error) {
	topo.PD, err = reserveNodes(pdBase)
	if err != nil {
		return topo, err
	}
	topo.Stores, err = reserveNodes(storeBase)
	return topo, err
}

// reserveNodes reserves the ports of the nodes of one role. A node's client port is base plus its
// ID. A base of 0 selects free ports.
func reserveNodes(base int) (nodes []NodeAddrs, err error) {
	for id := 1; id <= localNodeCount; id++ {
		var clientPort, peerPort int
		if base > 0 {
			clientPort = base + id
			peerPort = clientPort + peerPortOffset
		}
		clients, clientsErr := ReservePort(clientPort)
		peers, peersErr := ReservePort(peerPort)
		if err := errors.Join(clientsErr, peersErr); err != nil {
			return nil, err
		}
		nodes = append(nodes, NodeAddrs{ID: uint64(id), Peers: peers, Clients: clients})
	}
	return nodes, nil
}
