package local

import (
	"errors"
	"fmt"
	"net"
	"strconv"

	"ordeal/cluster/daemon"
)

const (
	// defaultHost is the default of Options.Host.
	defaultHost = "127.0.0.1"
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
func ReservePort(port int) (string, error) { return reservePort(defaultHost, port) }

// reservePort is like ReservePort, for any loopback address.
func reservePort(host string, port int) (string, error) {
	l, err := net.Listen("tcp", net.JoinHostPort(host, strconv.Itoa(port)))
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
func choosePorts(host string, first int) (daemon.Topology, error) {
	if first > 0 {
		if topo, err := reserveTopology(host, first); err == nil {
			return topo, nil
		}
	}
	topo, err := reserveTopology(host, 0)
	if err != nil {
		return topo, fmt.Errorf("no free port: %w", err)
	}
	return topo, nil
}

// reserveTopology reserves the ports of all nodes.
func reserveTopology(host string, first int) (topo daemon.Topology, err error) {
	for id := uint64(1); id <= nodeCount; id++ {
		member, memberErr := reserveNode(host, first, daemon.RolePD, id)
		store, storeErr := reserveNode(host, first, daemon.RoleStore, id)
		if err := errors.Join(memberErr, storeErr); err != nil {
			return topo, err
		}
		topo.PD = append(topo.PD, member)
		topo.Stores = append(topo.Stores, store)
	}
	return topo, nil
}

// reserveNode reserves the ports of one node above the first port, or free ports if that is 0.
func reserveNode(host string, first int, role daemon.Role, id uint64) (daemon.NodeAddrs, error) {
	var clientPort, peerPort int
	if first > 0 {
		clientPort = first + int(id)
		if role == daemon.RoleStore {
			clientPort += storePortOffset
		}
		peerPort = clientPort + peerPortOffset
	}
	clients, clientsErr := reservePort(host, clientPort)
	peers, peersErr := reservePort(host, peerPort)
	return daemon.NodeAddrs{ID: id, Peers: peers, Clients: clients}, errors.Join(clientsErr, peersErr)
}
