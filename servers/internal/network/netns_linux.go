package network

import (
	"fmt"
	"net"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"ordeal/internal/sandbox"
)

// netns is a network namespace.
type netns struct {
	// fd is a descriptor of the namespace, or -1 before open.
	fd int
	// thread runs in the namespace, and starts its processes.
	thread sandbox.Thread
	// handle configures the namespace from any thread.
	handle *netlink.Handle
	// eth is the namespace's interface. It is nil before bringUp.
	eth netlink.Link
}

// currentNamespace makes newNetns open the current namespace instead of creating one.
const currentNamespace = 0

// newNetns returns a namespace. flags is CLONE_NEWNET or currentNamespace.
func newNetns(flags int) (*netns, error) {
	ns := &netns{thread: sandbox.NewThread(), fd: -1}
	err := ns.thread.Do(func() error { return ns.open(flags) })
	if err != nil {
		ns.close()
		return nil, err
	}
	return ns, nil
}

// open moves the calling thread into the namespace. It must run on ns.thread.
func (ns *netns) open(flags int) (err error) {
	if err := unix.Unshare(flags); err != nil {
		return fmt.Errorf("create network namespace: %w", err)
	}
	ns.fd, err = unix.Open("/proc/thread-self/ns/net", unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return err
	}
	ns.handle, err = netlink.NewHandle(unix.NETLINK_ROUTE)
	if err != nil {
		return err
	}
	return sandbox.LoopbackUp()
}

// runInside runs f on a new thread in the namespace, so that f does not block other callers.
// Sockets that f opens belong to the namespace.
func (ns *netns) runInside(f func() error) error {
	return sandbox.OnNewThread(func() error {
		if err := unix.Setns(ns.fd, unix.CLONE_NEWNET); err != nil {
			return err
		}
		return f()
	})
}

// bringUp brings up the namespace's existing interface.
func (ns *netns) bringUp() (err error) {
	ns.eth, err = ns.handle.LinkByName(nodeInterface)
	if err != nil {
		return err
	}
	return ns.handle.LinkSetUp(ns.eth)
}

// subnetMask covers the addresses of all nodes.
var subnetMask = net.CIDRMask(24, 32)

// assignAddress assigns a node's address to the namespace. It is idempotent.
func (ns *netns) assignAddress(node int) error {
	return ns.handle.AddrReplace(ns.eth, &netlink.Addr{IPNet: &net.IPNet{IP: address(node), Mask: subnetMask}})
}

// addDefaultRoute adds a route that leads nowhere. Servers need it to join a multicast group, and
// to find their own address by connecting a UDP socket to a public one. Rules make TCP connections
// and DNS queries to other networks fail immediately, because a timeout would stall the server.
func (ns *netns) addDefaultRoute() error {
	const dnsPort = 53
	nodes := netlink.NewRule()
	nodes.Dst = &net.IPNet{IP: address(0), Mask: subnetMask}
	nodes.Table = unix.RT_TABLE_MAIN
	tcp := netlink.NewRule()
	tcp.IPProto = unix.IPPROTO_TCP
	tcp.Type = unix.FR_ACT_UNREACHABLE
	dns := netlink.NewRule()
	dns.Dport = netlink.NewRulePortRange(dnsPort, dnsPort)
	dns.Type = unix.FR_ACT_UNREACHABLE
	for i, rule := range []*netlink.Rule{nodes, tcp, dns} {
		rule.Priority = i + 1 // after the rule for local addresses
		if err := ns.handle.RuleAdd(rule); err != nil {
			return err
		}
	}
	const gateway = 254 // no node has this ID
	return ns.handle.RouteAdd(&netlink.Route{LinkIndex: ns.eth.Attrs().Index, Gw: address(gateway)})
}

// close releases this process's references. The kernel destroys the namespace once its processes
// and sockets are gone too.
func (ns *netns) close() {
	ns.thread.Stop()
	if ns.handle != nil {
		ns.handle.Close()
	}
	unix.Close(ns.fd) // fails harmlessly if never opened
}

// setNeighbor routes a node's packets to a MAC address. It takes effect immediately, including for
// open connections.
func (ns *netns) setNeighbor(to int, mac net.HardwareAddr) error {
	return ns.handle.NeighSet(&netlink.Neigh{
		LinkIndex:    ns.eth.Attrs().Index,
		Family:       unix.AF_INET,
		State:        unix.NUD_PERMANENT,
		IP:           address(to),
		HardwareAddr: mac,
	})
}
