package network

import (
	"fmt"
	"net"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// netns is a network namespace.
type netns struct {
	fd     int    // descriptor of the namespace
	thread thread // runs in the namespace
	link   *netlink.Handle
	eth    int // the index of its interface
}

func newNetns() (*netns, error) {
	r := &netns{thread: newThread(), fd: -1}
	err := r.thread.do(func() error {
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

func (ns *netns) open() (err error) {
	if ns.fd, err = unix.Open("/proc/thread-self/ns/net", unix.O_RDONLY|unix.O_CLOEXEC, 0); err != nil {
		return err
	}
	if ns.link, err = netlink.NewHandle(unix.NETLINK_ROUTE); err != nil {
		return err
	}
	loopback, err := ns.link.LinkByName("lo")
	if err != nil {
		return err
	}
	return ns.link.LinkSetUp(loopback)
}

// runInside runs f on a new thread in the namespace, so that f does not block other callers. Sockets
// that f opens belong to the namespace.
func (ns *netns) runInside(f func() error) error {
	guest := newThread()
	defer guest.stop()
	return guest.do(func() error {
		if err := unix.Setns(ns.fd, unix.CLONE_NEWNET); err != nil {
			return err
		}
		return f()
	})
}

// bringUp brings up the namespace's existing interface.
func (ns *netns) bringUp() error {
	eth, err := ns.link.LinkByName(nodeInterface)
	if err != nil {
		return err
	}
	ns.eth = eth.Attrs().Index
	return ns.link.LinkSetUp(eth)
}

// assignAddress assigns a node's address to the namespace.
func (ns *netns) assignAddress(node int) error {
	eth, err := ns.link.LinkByIndex(ns.eth)
	if err != nil {
		return err
	}
	return ns.link.AddrAdd(eth, &netlink.Addr{IPNet: &net.IPNet{IP: address(node), Mask: net.CIDRMask(24, 32)}})
}

func (ns *netns) close() {
	ns.thread.stop()
	if ns.link != nil {
		ns.link.Close()
	}
	unix.Close(ns.fd) // fails harmlessly if never opened
}

// setNeighbor routes a node's packets to a MAC address. It takes effect immediately, including for open
// connections.
func setNeighbor(link *netlink.Handle, eth, to int, mac net.HardwareAddr) error {
	return link.NeighSet(&netlink.Neigh{
		LinkIndex: eth, Family: unix.AF_INET, State: unix.NUD_PERMANENT, IP: address(to), HardwareAddr: mac,
	})
}
