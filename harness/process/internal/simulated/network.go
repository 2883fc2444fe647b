package simulated

import (
	"fmt"
	"net"
	"os/exec"

	"ordeal/harness/internal/network"
	"ordeal/harness/simproc"
	"ordeal/world"
)

// simulatedNetwork implements network.Network in the simulation.
//
// Each node has its own address, so it listens on the address that it advertises. The world
// outlives the network, so there is nothing to close.
type simulatedNetwork struct{ *Conn }

// Network returns the network of the simulation.
func (s *Conn) Network() network.Network { return simulatedNetwork{s} }

func (simulatedNetwork) Listen(node, port int) string {
	return net.JoinHostPort(simproc.IP(node), fmt.Sprint(port))
}

func (n simulatedNetwork) Addr(node, port int) string { return n.Listen(node, port) }

func (simulatedNetwork) Start(_ int, _ *exec.Cmd, start func() error) error { return start() }

func (n simulatedNetwork) Set(from, to int, l world.Link) error {
	_, err := n.call(request{Do: doLink, Node: from, To: to, Link: l})
	return err
}

func (n simulatedNetwork) Effects(from, to int) world.LinkEffects {
	resp, _ := n.call(request{Do: doCount, Node: from, To: to}) // cannot fail
	return resp.Counts
}

func (simulatedNetwork) Close() error { return nil }
