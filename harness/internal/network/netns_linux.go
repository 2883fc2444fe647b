package network

import (
	"fmt"
	"net"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// netns is a network namespace.
type netns struct {
	space  int    // an open file that stands for the namespace
	inside thread // stays in it
	link   *netlink.Handle
	eth    int // the index of its interface
}

func newRoom() (*netns, error) {
	r := &netns{inside: newThread(), space: -1}
	err := r.inside.do(func() error {
		if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
			return fmt.Errorf("make a network namespace: %w", err)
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

// visit runs f on another thread in the room, so that nobody has to wait for it. Sockets that f opens are the room's.
func (r *netns) visit(f func() error) error {
	guest := newThread()
	defer guest.end()
	return guest.do(func() error {
		if err := unix.Setns(r.space, unix.CLONE_NEWNET); err != nil {
			return err
		}
		return f()
	})
}

// furnish sets the room's interface up, which is there already.
func (r *netns) furnish() error {
	eth, err := r.link.LinkByName(roomInterface)
	if err != nil {
		return err
	}
	r.eth = eth.Attrs().Index
	return r.link.LinkSetUp(eth)
}

// settle gives the room the address of a node.
func (r *netns) settle(node int) error {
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
	unix.Close(r.space) // fails if there is none
}

// lead has packets for a node go to a hardware address, from the next one on, those of open connections too.
func lead(link *netlink.Handle, eth, to int, mac net.HardwareAddr) error {
	return link.NeighSet(&netlink.Neigh{
		LinkIndex: eth, Family: unix.AF_INET, State: unix.NUD_PERMANENT, IP: address(to), HardwareAddr: mac,
	})
}
