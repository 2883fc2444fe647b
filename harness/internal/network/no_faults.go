package network

import (
	"net"
	"strconv"

	"ordeal/world"
)

// NoFaults is a Network on plain loopback that cannot inject faults. It is the baseline for
// measuring the overhead of the other networks.
type NoFaults struct {
	loopback
	start thread
}

// NewPlain returns a NoFaults network on an unused range of loopback addresses.
func NewPlain() (*NoFaults, error) {
	l, err := reserveLoopback()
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

// Effects implements Network.
func (p *NoFaults) Effects() world.LinkEffects { return world.LinkEffects{} }

// Close implements Network.
func (p *NoFaults) Close() error {
	p.start.stop()
	return p.guard.Close()
}
