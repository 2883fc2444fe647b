//go:build !ordeal_simulated

package traffic

import (
	"cmp"
	"fmt"
	"io"
	"net"
	"slices"
	"time"

	"github.com/gopacket/gopacket"
	"github.com/gopacket/gopacket/layers"
	"github.com/gopacket/gopacket/pcapgo"

	"ordeal/harness/simproc"
	"ordeal/internal/xslices"
)

const (
	// segmentBytesMax bounds the data of one segment, so that it fits in a packet of IPv4.
	segmentBytesMax = 60_000
	// snapshotLength is the size up to which the capture has whole packets.
	snapshotLength = 1 << 16
	// timeToLive and windowBytes are the same in all packets. The simulation has its own flow control.
	timeToLive  = 64
	windowBytes = 1<<16 - 1
	// windowScale makes the window so large that Wireshark never takes it for full.
	windowScale = 14
)

// endpoint is the state of one end of a TCP connection.
type endpoint struct {
	port layers.TCPPort
	// next is the sequence number of the next byte that it sends.
	next uint32
}

// captureWriter turns packets into those of IPv4.
type captureWriter struct {
	out *pcapgo.Writer
	// connections holds the dialer's end and then the listener's.
	connections map[uint64]*[2]endpoint
	buffer      gopacket.SerializeBuffer
}

// WriteCapture writes the packets that have arrived in the format pcap, as TCP and UDP over IPv4. Each has the
// time of its arrival on the run's clock, counted from the Unix epoch. origin is the start of that clock on
// the world's.
//
// The simulation has no segments or acknowledgments of its own, so the headers are synthetic. A packet that a
// fault has held back appears when it is delivered, and not as a retransmission.
func (r *Recorder) WriteCapture(w io.Writer, origin time.Duration) error {
	c := &captureWriter{
		out:         pcapgo.NewWriterNanos(w),
		connections: map[uint64]*[2]endpoint{},
		buffer:      gopacket.NewSerializeBuffer(),
	}
	if err := c.out.WriteFileHeader(snapshotLength, layers.LinkTypeRaw); err != nil {
		return err
	}
	arrived := xslices.Filter(r.packets, func(p *packet) bool { return p.arrived != 0 })
	slices.SortStableFunc(arrived, func(a, b *packet) int { return cmp.Compare(a.arrived, b.arrived) })
	for _, p := range arrived {
		if err := c.write(p, time.Unix(0, int64(max(0, p.arrived-origin)))); err != nil {
			return fmt.Errorf("packet from %s to %s: %w", p.From.Name(), p.To.Name(), err)
		}
	}
	return nil
}

// write writes one packet of the simulation.
func (c *captureWriter) write(p *packet, at time.Time) error {
	ip := &layers.IPv4{Version: 4, TTL: timeToLive, SrcIP: net.ParseIP(p.From.IP()), DstIP: net.ParseIP(p.To.IP())}
	if p.Kind == simproc.Datagram {
		ip.Protocol = layers.IPProtocolUDP
		udp := &layers.UDP{SrcPort: layers.UDPPort(p.SourcePort), DstPort: layers.UDPPort(p.Port)}
		return c.writeLayers(at, ip, udp, p.Data)
	}
	if p.Kind == simproc.Connect {
		c.connections[p.Connection] = &[2]endpoint{{port: layers.TCPPort(p.SourcePort)}, {port: layers.TCPPort(p.Port)}}
	}
	ends := c.connections[p.Connection]
	if ends == nil {
		return nil // it resets an attempt to connect that has reached no process
	}
	from, to := &ends[0], &ends[1]
	if !p.FromDialer {
		from, to = to, from
	}
	ip.Protocol = layers.IPProtocolTCP
	for data, first := p.Data, true; first || len(data) > 0; first = false {
		segment := data[:min(len(data), segmentBytesMax)]
		data = data[len(segment):]
		if err := c.writeLayers(at, ip, nextHeader(p.Kind, from, to, len(segment)), segment); err != nil {
			return err
		}
	}
	return nil
}

// nextHeader returns the header of a segment with size bytes of data, and advances its sender.
func nextHeader(kind simproc.PacketKind, from, to *endpoint, size int) *layers.TCP {
	tcp := &layers.TCP{
		SrcPort: from.port,
		DstPort: to.port,
		Seq:     from.next,
		Ack:     to.next,
		Window:  windowBytes,
		SYN:     kind == simproc.Connect || kind == simproc.Accept,
		ACK:     kind != simproc.Connect,
		PSH:     kind == simproc.Data,
		FIN:     kind == simproc.Finish,
		RST:     kind == simproc.Reset,
	}
	if tcp.SYN {
		tcp.Options = []layers.TCPOption{{OptionType: layers.TCPOptionKindWindowScale, OptionData: []byte{windowScale}}}
	}
	from.next += uint32(size)
	if tcp.SYN || tcp.FIN {
		from.next++
	}
	return tcp
}

// transportLayer is the header of TCP or UDP.
type transportLayer interface {
	gopacket.SerializableLayer
	SetNetworkLayerForChecksum(gopacket.NetworkLayer) error
}

// writeLayers writes one packet of IPv4.
func (c *captureWriter) writeLayers(at time.Time, ip *layers.IPv4, transport transportLayer, data []byte) error {
	if err := transport.SetNetworkLayerForChecksum(ip); err != nil {
		return err
	}
	options := gopacket.SerializeOptions{FixLengths: true, ComputeChecksums: true}
	if err := gopacket.SerializeLayers(c.buffer, options, ip, transport, gopacket.Payload(data)); err != nil {
		return err
	}
	size := len(c.buffer.Bytes())
	return c.out.WritePacket(gopacket.CaptureInfo{Timestamp: at, CaptureLength: size, Length: size}, c.buffer.Bytes())
}
