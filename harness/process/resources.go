package process

import (
	"errors"
	"net"
	"strconv"

	"ordeal/harness/internal/network"
	"ordeal/harness/process/internal/live"
	"ordeal/harness/simproc"
	"ordeal/world"
)

// ErrNoRun is the error for a node that is not part of a run in progress, such as one of
// ExampleNodes.
var ErrNoRun = errors.New("the node is not part of a run in progress")

// Resource returns the value of type T that belongs to n's run, such as a proxy that all nodes share.
// The first call in a run creates it, and the end of the run closes it. The error is ErrNoRun or nil.
func Resource[T interface{ Close() }](n *Node, create func() T) (T, error) {
	value, ok := live.FindResource(n.shared().Run.Resources, create)
	if !ok {
		return value, ErrNoRun
	}
	return value, nil
}

// ListenAs returns a listener in the harness's process, and the address at which n reaches it. It is
// for a proxy between n and the node other. The caller must close the listener by the end of the run.
//
// Its connections stall while a partition separates n from other. They also suffer the faults of the
// links between n and the clients.
func (n *Node) ListenAs(other *Node) (listener net.Listener, address string, err error) {
	run := n.shared().Run
	r := run.Resources
	if r == nil {
		return nil, "", ErrNoRun
	}
	port := r.NewProxyPort()
	bind := net.JoinHostPort(simproc.IP(len(n.All)+1), strconv.Itoa(port))
	address = bind
	if !n.Settings.Simulated {
		bind = run.Net.Listen(network.Clients, port)
		address = run.Net.Addr(network.Clients, port)
	}
	listener, err = net.Listen("tcp", bind)
	if err != nil {
		return nil, "", err
	}
	return r.ObeyPartitions(listener, world.NodeID(n.ID), world.NodeID(other.ID)), address, nil
}
