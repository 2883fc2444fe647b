package network

import (
	"fmt"
	"math/rand/v2"
	"net"
	"os/exec"
	"strconv"

	"ordeal/internal/sandbox"
	"ordeal/world"
)

// guardPort is an unprivileged port that a run binds, on an address that no node uses, to reserve
// the range 127.A.*.*.
const guardPort = 20100

// groupsMax is the highest A in 127.A.*.*. The lowest is 1, because other programs use 127.0.*.*.
const groupsMax = 254

// NoFaults is a Network on plain loopback that cannot inject faults. It reserves a range of
// addresses, so that concurrent runs do not collide.
type NoFaults struct {
	// group is the A in 127.A.*.*.
	group byte
	// guard holds guardPort, and thereby the range.
	guard net.Listener
	// thread starts the processes, and outlives them; see sandbox.Thread.
	thread sandbox.Thread
}

// NewPlain returns a NoFaults network.
func NewPlain() (Network, error) { return newNoFaults() }

// newNoFaults reserves the first free range, in random order.
func newNoFaults() (_ *NoFaults, err error) {
	for _, group := range rand.Perm(groupsMax) {
		p := &NoFaults{group: byte(group + 1)}
		p.guard, err = net.ListenTCP("tcp4", &net.TCPAddr{IP: p.ip(0, nodeIP), Port: guardPort})
		if err == nil {
			p.thread = sandbox.NewThread()
			return p, nil
		}
	}
	return nil, fmt.Errorf("no free loopback address range: %w", err)
}

// A node listens on its first address, and its proxy, if it has one, on the second.
const (
	nodeIP  = 1
	proxyIP = 2
)

// ip returns one of the addresses of a node.
func (p *NoFaults) ip(node int, host byte) net.IP { return net.IPv4(127, p.group, byte(node), host) }

// Listen implements Network.
func (p *NoFaults) Listen(node, port int) string {
	return net.JoinHostPort(p.ip(node, nodeIP).String(), strconv.Itoa(port))
}

// Addr implements Network.
func (p *NoFaults) Addr(node, port int) string { return p.Listen(node, port) }

// Start implements Network.
func (p *NoFaults) Start(_ int, _ *exec.Cmd, start func() error) error { return p.thread.Do(start) }

// Set implements Network.
func (p *NoFaults) Set(int, int, world.Link) error { return nil }

// Effects implements Network.
func (p *NoFaults) Effects(_, _ int) world.LinkEffects { return world.LinkEffects{} }

// Close implements Network.
func (p *NoFaults) Close() error {
	p.thread.Stop()
	return p.guard.Close()
}
