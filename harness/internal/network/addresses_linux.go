package network

import "net"

// macLocal is the first byte of all MAC addresses. It marks them as locally administered.
const macLocal = 2

// A packet's MAC address encodes its route. The first byte is macLocal, the second is one of these
// kinds, and the last two hold node IDs.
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

// nodeMAC returns the address of a node's own interface.
func nodeMAC(node int) net.HardwareAddr {
	return net.HardwareAddr{macLocal, macNode, 0, 0, 0, byte(node)}
}

// mirrorMAC returns the address of the mirror to which node connects.
func mirrorMAC(node int) net.HardwareAddr {
	return net.HardwareAddr{macLocal, macMirror, 0, 0, 0, byte(node)}
}

// faultyMAC returns an address that no interface has. It names the link, so the switch need not
// parse the packet to find its faults.
func faultyMAC(p path) net.HardwareAddr {
	return net.HardwareAddr{macLocal, macFaulty, 0, 0, byte(p.from), byte(p.to)}
}

// parseFaultyMAC is the inverse of faultyMAC. ok is false for any other address.
func parseFaultyMAC(mac [6]byte) (p path, ok bool) {
	if mac[0] != macLocal || mac[1] != macFaulty {
		return path{}, false
	}
	return path{from: int(mac[4]), to: int(mac[5])}, true
}
