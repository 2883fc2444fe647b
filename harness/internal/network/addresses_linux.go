package network

import "net"

// A packet's MAC address encodes its route. The first byte is 2, which marks a locally administered
// address, the second is one of these kinds, and the last two hold node IDs.
const (
	// macNode leads directly to a node.
	macNode = 0
	// macFaulty leads to the switch, which applies the faults of a link.
	macFaulty = 1
	// macMirror leads to a node's mirror, which adds latency.
	macMirror = 2
)

// address returns the IP address of a node in a network of namespaces.
func address(node int) net.IP { return net.IPv4(10, 9, 0, byte(node)) }

func nodeMAC(node int) net.HardwareAddr { return net.HardwareAddr{2, macNode, 0, 0, 0, byte(node)} }

// mirrorMAC returns the address of the mirror to which node connects.
func mirrorMAC(node int) net.HardwareAddr { return net.HardwareAddr{2, macMirror, 0, 0, 0, byte(node)} }

// faultyMAC returns an address that no interface has. It names the link, so the switch need not
// parse the packet to find its faults.
func faultyMAC(p path) net.HardwareAddr {
	return net.HardwareAddr{2, macFaulty, 0, 0, byte(p.from), byte(p.to)}
}
