package network

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"sync"
	"time"

	"ordeal/internal/xslices"
	"ordeal/world"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

const (
	// virtioHeader is the size of the header before each packet, which describes offloaded
	// checksums and segmentation. If it is passed back unchanged, the kernel completes that work
	// where necessary.
	virtioHeader = 10
	// ethernetHeader is the size of the header that follows it, and starts with the destination's
	// MAC address.
	ethernetHeader = 14
	// packetMax exceeds the MTU, because the kernel passes on segments before it splits them.
	packetMax = virtioHeader + ethernetHeader + 1<<16
	// receiveBuffer is the requested buffer size of each packet socket, in bytes.
	receiveBuffer = 8 << 20
)

// faultySwitch forwards or drops the packets of faulty links. If the kernel has no bridge support,
// it forwards all packets.
type faultySwitch struct {
	net *namespaces
	// queue receives every packet that survives a faulty link, even without a delay, so that it
	// cannot overtake earlier ones by accident.
	queue *delayQueue
	// readers waits for the goroutine that reads each file.
	readers sync.WaitGroup

	// mu guards files and ports.
	mu sync.RWMutex
	// files holds the packet sockets. With a bridge, there is only one.
	files []*os.File
	// ports holds the socket for each MAC address. It is used only without a bridge.
	ports map[[6]byte]*os.File
}

// joinBridge connects the switch to the bridge, which sends it all packets that are not addressed
// to a node.
func (s *faultySwitch) joinBridge(n *namespaces) error {
	port := &netlink.Veth{PeerName: "switch"}
	if err := n.addPort("faulty", port); err != nil {
		return err
	}
	inner, err := n.handle.LinkByName(port.PeerName)
	if err != nil {
		return err
	}
	if err := n.handle.LinkSetLearning(port, false); err != nil {
		return err
	}
	if err := n.handle.LinkSetUp(inner); err != nil {
		return err
	}
	return s.attach(inner.Attrs().Index, nil)
}

// attach starts reading packets from an interface, which leads to the given MAC address or, if mac
// is nil, to the bridge.
func (s *faultySwitch) attach(index int, mac net.HardwareAddr) error {
	file, err := openPackets(index)
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.files = append(s.files, file)
	if mac != nil {
		s.ports[[6]byte(mac)] = file
	}
	s.readers.Go(func() { s.read(file) })
	return nil
}

// openPackets returns a socket that receives all packets that arrive at an interface, and sends
// packets through it. See packet(7).
func openPackets(index int) (*os.File, error) {
	all := uint16(unix.ETH_P_ALL<<8 | unix.ETH_P_ALL>>8) // in network byte order
	fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		return nil, fmt.Errorf("open packet socket: %w", err)
	}
	file := os.NewFile(uintptr(fd), "packets")
	for _, option := range []int{unix.PACKET_VNET_HDR, unix.PACKET_IGNORE_OUTGOING} {
		if err := unix.SetsockoptInt(fd, unix.SOL_PACKET, option, 1); err != nil {
			file.Close()
			return nil, fmt.Errorf("configure packet socket (requires Linux 4.20 or later): %w", err)
		}
	}
	unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUF, receiveBuffer) // best effort
	if err := unix.Bind(fd, &unix.SockaddrLinklayer{Protocol: all, Ifindex: index}); err != nil {
		file.Close()
		return nil, err
	}
	return file, nil
}

// read routes the packets of a socket by their destination, until the socket is closed.
func (s *faultySwitch) read(file *os.File) {
	buffer := make([]byte, packetMax)
	for {
		size, err := file.Read(buffer)
		if errors.Is(err, unix.ENETDOWN) {
			continue // the interface is going up or down
		}
		if err != nil {
			return // closed
		}
		if size < virtioHeader+ethernetHeader {
			continue
		}
		destination := [6]byte(buffer[virtioHeader:])
		if p, ok := parseFaultyMAC(destination); ok {
			s.applyFaults(p, buffer[:size])
		} else if s.net.bridge == 0 {
			s.send(buffer[:size])
		}
	}
}

// applyFaults applies a link's faults to a packet.
func (s *faultySwitch) applyFaults(p path, packet []byte) {
	l, _ := s.net.links.get(p)
	effects := s.net.effects.of(p)
	switch {
	case l.Cut:
		effects.cut.Add(1)
		return
	case withProbability(l.Loss):
		effects.lost.Add(1)
		return
	}

	// Replace the address of the faulty link with the real one.
	copy(packet[virtioHeader:], s.net.destinationMAC(p))
	if l.Interruption.Segment > 0 && s.interrupt(p, l.Interruption, packet) {
		return
	}
	delay := world.TailDelay(l.Slowness, rand.Uint64())
	if l.Delay > 0 {
		effects.delayed.Add(1)
		limit := l.Delay
		if ports := portsOf(packet); ports != 0 {
			limit = l.ConnectionDelay(ports)
		}
		delay += rand.N(limit)
	}
	overtaken := withProbability(l.Reorder)
	if overtaken {
		effects.reordered.Add(1)
	}

	if added := s.queue.add(p, packet, delay, overtaken); !added {
		effects.lost.Add(1)
		return
	}
	if withProbability(l.Duplicate) {
		if added := s.queue.add(p, packet, delay, overtaken); added {
			effects.duplicated.Add(1)
		}
	}
}

// heldDelay is the delay of a packet that an interruption holds back. The end of the interruption flushes the
// queue much earlier.
const heldDelay = 24 * time.Hour

// interrupt applies a link's interruption to a packet, and reports whether it has consumed the packet.
func (s *faultySwitch) interrupt(p path, i world.Interruption, packet []byte) (consumed bool) {
	connection := portsOf(packet)
	if connection != 0 && hasPayload(packet) && s.net.links.countSegment(p, connection, len(packet)) {
		s.net.effects.of(p).countInterruption(world.Ports{From: uint16(connection >> 16), To: uint16(connection)})
	}
	switch {
	case !s.net.links.isInterrupted(p, connection):
		return false
	case i.Reset:
		s.send(resetOf(packet))
	default:
		s.queue.add(p, packet, heldDelay, false /* reorder */) // if the queue is full, TCP retransmits
	}
	return true
}

// send sends a packet toward its destination MAC address. It drops a packet for an unknown one.
func (s *faultySwitch) send(packet []byte) {
	s.mu.RLock()
	file := s.ports[[6]byte(packet[virtioHeader:])]
	if s.net.bridge != 0 {
		file = s.files[0]
	}
	s.mu.RUnlock()
	if file != nil {
		file.Write(packet) // a failed write is a dropped packet
	}
}

// close closes the sockets and waits for their readers.
func (s *faultySwitch) close() error {
	s.mu.Lock()
	errs := xslices.Map(s.files, (*os.File).Close)
	s.mu.Unlock()
	s.readers.Wait()
	s.queue.close()
	return errors.Join(errs...)
}
