package network

import "net"

// A packet's MAC address encodes its route: directly to a node, over a faulty link, or to a node's
// mirror.
const (
	macNode   = 0
	macFaulty = 1
	macMirror = 2
)

func address(node int) net.IP { return net.IPv4(10, 9, 0, byte(node)) }

func nodeMAC(node int) net.HardwareAddr   { return net.HardwareAddr{2, macNode, 0, 0, 0, byte(node)} }
func mirrorMAC(node int) net.HardwareAddr { return net.HardwareAddr{2, macMirror, 0, 0, 0, byte(node)} }
func faultyMAC(p path) net.HardwareAddr {
	return net.HardwareAddr{2, macFaulty, 0, 0, byte(p.from), byte(p.to)}
}
