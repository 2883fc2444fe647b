package network

import (
	"net"
	"strconv"

	"ordeal/world"
)

// NoFaults is the machine's own loopback: nothing stands between nodes, so nothing can be done to their links. It is what
// the cost of the other networks is measured against.
type NoFaults struct {
	loopback
	start thread
}

// NewPlain finds loopback addresses that nobody uses.
func NewPlain() (*NoFaults, error) {
	l, err := takeLoopback()
	if err != nil {
		return nil, err
	}
	return &NoFaults{loopback: l, start: newThread()}, nil
}

// Listen implements Network.
func (p *NoFaults) Listen(node, port int) string {
	return net.JoinHostPort(p.ip(node, 1).String(), strconv.Itoa(port))
}

// Addr implements Network.
func (p *NoFaults) Addr(node, port int) string { return p.Listen(node, port) }

// Start implements Network.
func (p *NoFaults) Start(_ int, start func() (int, error)) error {
	return p.start.do(func() error {
		_, err := start()
		return err
	})
}

// Set implements Network.
func (p *NoFaults) Set(int, int, world.Link) error { return nil }

// Done implements Network.
func (p *NoFaults) Done() world.LinkEffects { return world.LinkEffects{} }

// Close implements Network.
func (p *NoFaults) Close() error {
	p.start.end()
	return p.guard.Close()
}
