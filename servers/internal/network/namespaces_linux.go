package network

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"ordeal/world"
)

const (
	// nodeInterface is the name of each namespace's interface. For the clients, that is the bridge.
	nodeInterface = "eth0"
	// mtu is that of Ethernet, in bytes.
	mtu = 1500
	// upTimeout is the timeout for an interface to come up.
	upTimeout = 10 * time.Second
	// upPollInterval is the polling interval during that time.
	upPollInterval = 200 * time.Microsecond
)

// namespaces gives each node a network namespace and connects them with a kernel bridge. Neighbor
// entries are static, so there is no ARP. A faulty link uses a different MAC address, which routes
// its packets through a switch in this process. Healthy links therefore have no overhead.
type namespaces struct {
	// links is shared with the switch and the pipes, which read it without mu.
	links *links
	// effects counts the faults that the switch and the pipes have applied.
	effects linkCounters
	// sw applies the faults of links to packets.
	sw *faultySwitch

	// mu guards the fields below, and serializes changes to the kernel's configuration.
	mu sync.Mutex
	// handle configures the sandbox's namespace, where clients run.
	handle *netlink.Handle
	// bridge is the index of the bridge, or 0 if the kernel supports none.
	bridge int
	// interfaces lists the interfaces to delete on Close.
	interfaces []netlink.Link
	// byNode includes the sandbox's namespace, as that of Clients.
	byNode map[int]*netns
	// mirrors carries the connections of links with latency.
	mirrors *mirrors
	// ports holds the ports that have been requested for each node. Mirrors listen on all of them.
	ports map[int][]int
	// err holds the errors of Listen and Addr, which Start returns.
	err error
}

// NewNamespaces returns a network with a namespace for each node. It must be called in a sandbox
// that has namespaces.
func NewNamespaces() (Network, error) { return newNamespaces(true /* bridge */) }

// newNamespaces creates the network in the current namespace, which must have only a loopback
// interface. Unless bridge is set, the switch forwards all packets, as it does on a kernel without
// bridges.
func newNamespaces(bridge bool) (*namespaces, error) {
	if err := requireEmptyNetwork(); err != nil {
		return nil, err
	}
	n := &namespaces{links: newLinks(), byNode: make(map[int]*netns), ports: make(map[int][]int)}
	n.mirrors = &mirrors{
		net:       n,
		pipes:     newPipes(n.links, &n.effects, false /* emulateAll */),
		byNode:    map[int]*netns{},
		listeners: map[endpoint]net.Listener{},
	}
	n.sw = &faultySwitch{net: n, ports: map[[6]byte]*os.File{}}
	n.sw.queue = newDelayQueue(n.sw.send)
	if err := n.build(bridge); err != nil {
		closeErr := n.Close()
		return nil, errors.Join(err, closeErr)
	}
	return n, nil
}

// requireEmptyNetwork prevents modification of the host's network.
func requireEmptyNetwork() error {
	addresses, err := net.InterfaceAddrs()
	if err != nil {
		return err
	}
	for _, a := range addresses {
		if ip, ok := a.(*net.IPNet); ok && !ip.IP.IsLoopback() {
			return fmt.Errorf("network is in use (address %s): enter a sandbox and close any previous network first", a)
		}
	}
	return nil
}

// build connects the clients. The namespaces of nodes are created on first use.
func (n *namespaces) build(bridge bool) error {
	clients, err := newNetns(currentNamespace)
	if err != nil {
		return err
	}
	n.handle = clients.handle
	n.byNode[Clients] = clients
	if err := n.connectClients(bridge); err != nil {
		return err
	}
	return clients.assignAddress(Clients)
}

// connectClients gives the clients their interface: a bridge if that is requested and the kernel
// supports it, and otherwise a port of the switch.
func (n *namespaces) connectClients(bridge bool) error {
	if bridge {
		if err := n.makeBridge(); !errors.Is(err, unix.EOPNOTSUPP) {
			return err
		}
	}
	return n.attach("n"+strconv.Itoa(Clients), n.byNode[Clients], nodeMAC(Clients))
}

// makeBridge creates the bridge, which is also the interface of the clients. The error wraps
// EOPNOTSUPP if the kernel has no bridges.
func (n *namespaces) makeBridge() error {
	bridge := &netlink.Bridge{LinkAttrs: netlink.NewLinkAttrs(), MulticastSnooping: new(false)}
	bridge.Name = nodeInterface
	bridge.HardwareAddr = nodeMAC(Clients)
	bridge.MTU = mtu
	if err := n.handle.LinkAdd(bridge); err != nil {
		return fmt.Errorf("create bridge: %w", err)
	}
	n.interfaces = append(n.interfaces, bridge)
	n.bridge = bridge.Index
	if err := n.byNode[Clients].bringUp(); err != nil {
		return err
	}
	return n.sw.joinBridge(n)
}

// netnsOf returns the node's namespace, creating it if necessary. n.mu must be held.
func (n *namespaces) netnsOf(node int) (*netns, error) {
	if ns := n.byNode[node]; ns != nil {
		return ns, nil
	}
	if node < 1 || node > Clients+ClientsMax {
		panic("invalid node ID " + strconv.Itoa(node))
	}
	ns, err := newNetns(unix.CLONE_NEWNET)
	if err != nil {
		return nil, err
	}
	return ns, n.join(node, ns)
}

// join connects a new namespace to all others.
func (n *namespaces) join(node int, ns *netns) error {
	if err := n.attach("n"+strconv.Itoa(node), ns, nodeMAC(node)); err != nil {
		return fmt.Errorf("connect node %d: %w", node, err)
	}
	n.byNode[node] = ns
	errs := []error{ns.assignAddress(node)}
	_ = ns.addDefaultRoute() // some kernels lack routing rules, and most servers work without it
	for other := range n.byNode {
		if other != node {
			errs = append(errs, n.updateRoutes(path{from: other, to: node}))
		}
	}
	return errors.Join(errs...)
}

// attach connects a namespace to the bridge with a static forwarding entry, or else to the switch.
func (n *namespaces) attach(name string, ns *netns, mac net.HardwareAddr) error {
	port := &netlink.Veth{PeerName: nodeInterface, PeerHardwareAddr: mac, PeerNamespace: netlink.NsFd(ns.fd)}
	if err := n.addPort(name, port); err != nil {
		return err
	}
	if err := ns.bringUp(); err != nil {
		return err
	}
	if err := n.awaitUp(name); err != nil {
		return err
	}
	if n.bridge == 0 {
		return n.sw.attach(port.Index, mac)
	}
	return n.setStaticForwarding(port, mac)
}

// addPort creates a veth pair, adds its first end to the bridge, if any, and brings that end up.
func (n *namespaces) addPort(name string, port *netlink.Veth) error {
	port.LinkAttrs = netlink.NewLinkAttrs()
	port.Name = name
	port.MTU = mtu
	port.MasterIndex = n.bridge
	if err := n.handle.LinkAdd(port); err != nil {
		return fmt.Errorf("create interface %s: %w", name, err)
	}
	n.interfaces = append(n.interfaces, port)
	return n.handle.LinkSetUp(port)
}

// awaitUp waits until an interface forwards packets. The kernel activates the first end of a veth
// pair asynchronously and drops packets until then, which would delay a connection by a second.
func (n *namespaces) awaitUp(name string) error {
	end := time.Now().Add(upTimeout)
	for {
		port, err := n.handle.LinkByName(name)
		if err != nil || port.Attrs().OperState == netlink.OperUp {
			return err
		}
		if time.Now().After(end) {
			return fmt.Errorf("interface %s is not up after %v", name, upTimeout)
		}
		time.Sleep(upPollInterval)
	}
}

// setStaticForwarding makes the bridge send a port the packets for mac and no other unicast
// packets. Only the switch's port is then flooded with those for unknown addresses, which include
// all faulty links.
func (n *namespaces) setStaticForwarding(port netlink.Link, mac net.HardwareAddr) error {
	if err := n.handle.LinkSetLearning(port, false); err != nil {
		return err
	}
	if err := n.handle.LinkSetFlood(port, false); err != nil {
		return err
	}
	return n.handle.NeighSet(&netlink.Neigh{
		LinkIndex:    port.Attrs().Index,
		Family:       unix.AF_BRIDGE,
		State:        unix.NUD_NOARP,
		Flags:        netlink.NTF_MASTER,
		HardwareAddr: mac,
	})
}

// updateRoutes calls updateRoute for both directions of a link. n.mu must be held.
func (n *namespaces) updateRoutes(p path) error {
	forwardErr := n.updateRoute(p)
	reverseErr := n.updateRoute(p.reverse())
	return errors.Join(forwardErr, reverseErr)
}

// updateRoute routes a link's packets according to its state. n.mu must be held.
func (n *namespaces) updateRoute(p path) error {
	l, _ := n.links.get(p)
	mac := n.destinationMAC(p)
	if affectsPackets(l) {
		mac = faultyMAC(p)
	}
	return n.byNode[p.from].setNeighbor(p.to, mac)
}

// destinationMAC returns the final destination MAC address of a link's packets.
func (n *namespaces) destinationMAC(p path) net.HardwareAddr {
	if n.links.hasLatency(p) {
		return mirrorMAC(p.from)
	}
	return nodeMAC(p.to)
}

// Listen implements Network. Each node has its own address, so the port keeps its default number.
// If a link of the node already has latency, its mirror starts to listen on the new port too.
func (n *namespaces) Listen(node, port int) string {
	n.mu.Lock()
	defer n.mu.Unlock()
	_, err := n.netnsOf(node)
	n.err = errors.Join(n.err, err)
	if !slices.Contains(n.ports[node], port) {
		n.ports[node] = append(n.ports[node], port)
		for other := range n.byNode {
			p := path{from: node, to: other}
			if n.links.hasLatency(p) {
				err := n.mirrors.enable(p)
				n.err = errors.Join(n.err, err)
			}
		}
	}
	return net.JoinHostPort(address(node).String(), strconv.Itoa(port))
}

// Addr implements Network. Others dial the address on which the node listens.
func (n *namespaces) Addr(node, port int) string { return n.Listen(node, port) }

// Start implements Network. A process inherits the namespace of the thread that starts it.
func (n *namespaces) Start(node int, _ *exec.Cmd, start func() error) error {
	n.mu.Lock()
	ns, err := n.netnsOf(node)
	err = errors.Join(n.err, err)
	n.mu.Unlock()
	if err != nil {
		return err
	}
	return ns.thread.Do(start)
}

// Set implements Network. Packet faults apply to open connections too. Latency changes the endpoint
// of a link's connections, so they do not survive its start or its end.
func (n *namespaces) Set(from, to int, l world.Link) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	p := path{from: from, to: to}
	for _, id := range []int{from, to} {
		if _, err := n.netnsOf(id); err != nil {
			return err
		}
	}

	// The mirrors must exist for as long as any route leads to them.
	hadLatency := n.links.hasLatency(p)
	if !hadLatency && l.Latency > 0 {
		if err := n.mirrors.enable(p); err != nil {
			return err
		}
	}
	n.links.set(p, l)
	n.sw.queue.flush(p, func(ports uint64) bool { return n.links.isInterrupted(p, ports) })
	err := n.updateRoutes(p) // latency in one direction reroutes both
	if hadLatency && !n.links.hasLatency(p) {
		n.mirrors.disable(p)
	}
	return err
}

// Effects implements Network.
func (n *namespaces) Effects(from, to int) world.LinkEffects {
	return n.effects.of(path{from: from, to: to}).snapshot()
}

// Close implements Network. It also cleans up a partly built network, and leaves the sandbox's
// namespace empty for the next run.
func (n *namespaces) Close() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	errs := []error{n.sw.close()}
	// Delete the veth pairs first, because closing a mirror destroys its pair and LinkDel would
	// fail.
	for _, link := range n.interfaces {
		errs = append(errs, n.handle.LinkDel(link))
	}
	n.mirrors.close()
	for _, ns := range n.byNode {
		ns.close()
	}
	clear(n.byNode)
	return errors.Join(errs...)
}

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
