package network

import "encoding/binary"

// The layout of a frame with TCP over IPv4 without IP options; see RFC 791 and RFC 9293.
const (
	ipOffset     = virtioHeader + ethernetHeader
	ipHeaderSize = 20
	// The offsets of fields within the IP header.
	ipLength    = 2
	ipProtocol  = 9
	ipChecksum  = 10
	ipAddresses = 12

	tcpOffset     = ipOffset + ipHeaderSize
	tcpHeaderSize = 20
	// The offsets of fields within the TCP header.
	tcpDataOffset = 12
	tcpFlags      = 13
	tcpChecksum   = 16
	// tcpReset is the flag RST.
	tcpReset = 0x04
)

// hasPayload reports whether a frame with TCP carries data.
func hasPayload(frame []byte) bool {
	if len(frame) < tcpOffset+tcpHeaderSize {
		return false
	}
	headers := ipHeaderSize + 4*int(frame[tcpOffset+tcpDataOffset]>>4)
	return int(binary.BigEndian.Uint16(frame[ipOffset+ipLength:])) > headers
}

// resetOf returns a frame that resets the connection of a frame with TCP, in place of that frame. Its receiver
// accepts it if it would have accepted the original next.
func resetOf(frame []byte) []byte {
	reset := make([]byte, tcpOffset+tcpHeaderSize)
	copy(reset[virtioHeader:], frame[virtioHeader:]) // an empty virtio header requests no offloading
	ip, tcp := reset[ipOffset:tcpOffset], reset[tcpOffset:]
	binary.BigEndian.PutUint16(ip[ipLength:], ipHeaderSize+tcpHeaderSize)
	setChecksum(ip[ipChecksum:], ip)
	tcp[tcpDataOffset] = tcpHeaderSize / 4 << 4 // the upper four bits count 32-bit words
	tcp[tcpFlags] = tcpReset
	setChecksum(tcp[tcpChecksum:], ip[ipAddresses:], []byte{0, ip[ipProtocol], 0, tcpHeaderSize}, tcp)
	return reset
}

// setChecksum stores the Internet checksum (RFC 1071) of some parts at the start of field, which lies within
// one of them. Each part must have an even length.
func setChecksum(field []byte, parts ...[]byte) {
	binary.BigEndian.PutUint16(field, 0)
	var sum uint32
	for _, part := range parts {
		for i := 0; i < len(part); i += 2 {
			sum += uint32(binary.BigEndian.Uint16(part[i:]))
		}
	}
	for sum > 0xffff {
		sum = sum&0xffff + sum>>16
	}
	binary.BigEndian.PutUint16(field, ^uint16(sum))
}
