package network

import (
	"fmt"
	"math/rand/v2"
	"net"
)

// guardPort is an unprivileged port that a run binds, on an address that no node uses, to reserve
// the range 127.A.*.*.
const guardPort = 20100

// loopback is a range of loopback addresses reserved for one run, so that concurrent runs do not
// collide.
type loopback struct {
	group byte // the A in 127.A.*.*
	guard net.Listener
}

func reserveLoopback() (loopback, error) {
	var failed error
	for _, group := range rand.Perm(254) {
		l := loopback{group: byte(group + 1)} // 127.0.*.* is shared
		if l.guard, failed = net.ListenTCP("tcp4", &net.TCPAddr{IP: l.ip(0, 1), Port: guardPort}); failed == nil {
			return l, nil
		}
	}
	return loopback{}, fmt.Errorf("no free loopback address range: %w", failed)
}

// ip returns one of the addresses of a node.
func (l loopback) ip(node int, which byte) net.IP { return net.IPv4(127, l.group, byte(node), which) }
