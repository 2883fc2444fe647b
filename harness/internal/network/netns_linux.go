package network

import (
	"fmt"
	"net"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// netns is a network namespace.
type netns struct {
	space  int    // descriptor of the namespace
	inside thread // runs in the namespace
	link   *netlink.Handle
	eth    int // the index of its interface
}

func newNetns() (*netns, error) {
	r := &netns{inside: newThread(), space: -1}
	err := r.inside.do(func() error {
		if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
			return fmt.Errorf("create network namespace: %w", err)
		}
		return r.open()
	})
	if err != nil {
		r.close()
		return nil, err
	}
	return r, nil
}

func (r *netns) open() (err error) {
	if r.space, err = unix.Open("/proc/thread-self/ns/net", unix.O_RDONLY|unix.O_CLOEXEC, 0); err != nil {
		return err
	}
	if r.link, err = netlink.NewHandle(unix.NETLINK_ROUTE); err != nil {
		return err
	}
	loopback, err := r.link.LinkByName("lo")
	if err != nil {
		return err
	}
	return r.link.LinkSetUp(loopback)
}

// runInside runs f on a new thread in the namespace, so that f does not block other callers. Sockets
// that f opens belong to the namespace.
func (r *netns) runInside(f func() error) error {
	guest := newThread()
	defer guest.end()
	return guest.do(func() error {
		if err := unix.Setns(r.space, unix.CLONE_NEWNET); err != nil {
			return err
		}
		return f()
	})
}

// bringUp brings up the namespace's existing interface.
func (r *netns) bringUp() error {
	eth, err := r.link.LinkByName(nodeInterface)
	if err != nil {
		return err
	}
	r.eth = eth.Attrs().Index
	return r.link.LinkSetUp(eth)
}

// assignAddress assigns a node's address to the namespace.
func (r *netns) assignAddress(node int) error {
	eth, err := r.link.LinkByIndex(r.eth)
	if err != nil {
		return err
	}
	return r.link.AddrAdd(eth, &netlink.Addr{IPNet: &net.IPNet{IP: address(node), Mask: net.CIDRMask(24, 32)}})
}

func (r *netns) close() {
	r.inside.end()
	if r.link != nil {
		r.link.Close()
	}
	unix.Close(r.space) // fails harmlessly if never opened
}

// setNeighbor routes a node's packets to a MAC address. It takes effect immediately, including for open
// connections.
func setNeighbor(link *netlink.Handle, eth, to int, mac net.HardwareAddr) error {
	return link.NeighSet(&netlink.Neigh{
		LinkIndex: eth, Family: unix.AF_INET, State: unix.NUD_PERMANENT, IP: address(to), HardwareAddr: mac,
	})
}
