package network

import (
	"fmt"
	"math/rand/v2"
	"net"
)

// guardPort is taken, on an address that no node has, by the trial that has the addresses 127.A.*.*. An ordinary user
// may take it.
const guardPort = 20100

// loopback is a part of the machine's loopback addresses that one trial has for itself, so that two do not meet.
type loopback struct {
	group byte // the A in 127.A.*.*
	guard net.Listener
}

func takeLoopback() (loopback, error) {
	var failed error
	for _, group := range rand.Perm(254) {
		l := loopback{group: byte(group + 1)} // 127.0.*.* is everybody's
		if l.guard, failed = net.ListenTCP("tcp4", &net.TCPAddr{IP: l.ip(0, 1), Port: guardPort}); failed == nil {
			return l, nil
		}
	}
	return loopback{}, fmt.Errorf("no loopback addresses are free: %w", failed)
}

// ip returns one of the addresses of a node.
func (l loopback) ip(node int, which byte) net.IP { return net.IPv4(127, l.group, byte(node), which) }
