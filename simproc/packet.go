package simproc

import (
	"encoding/binary"
	"strings"
)

// A packet is a message between processes, or from the world to a process:
//
//	[4] length [1] kind [1] side [8] time [8] connection [4] address [2] port [2] source port, data
//
// All integers are little-endian. The address is the destination when a process sends a packet, and
// the source when it receives one.
const (
	offsetKind       = 4
	offsetSide       = 5
	offsetTime       = 6
	offsetConn       = 14
	offsetIP         = 22
	offsetPort       = 26
	offsetSourcePort = 28
	headerSize       = 30
)

// Packet kinds. The world forwards the other kinds, for flow control and shutdown, without
// inspecting them.
const (
	kindConnect  = 'S'
	kindAccept   = 'K'
	kindData     = 'D'
	kindReset    = 'R'
	kindGone     = 'Z' // the address has lost all of its connections
	kindSilent   = 'u' // data: see World.reportSilence
	kindDatagram = 'U'
	kindSignal   = 'T' // port is the signal
	kindPowerCut = 'P'
	kindKill     = 'Q' // exit immediately and save the unsynced state
	kindLost     = 'L' // response to a power cut; data: [8] lost writes, and Node.lostPaths
	kindError    = 'O' // data: see ErrorTrap.encode
	kindFailed   = 'M' // that trap has made an operation fail; data: a description
	kindStop     = 'j' // stop the program, but keep serving the network
	kindJump     = 'J' // continue the program, and advance its clock to the packet's time
	kindClock    = 'C' // data: [8] wall clock offset in ns
	kindDisk     = 'I' // data: [8] extra sync latency in ns, [1] flags
	kindSlowness = 'V' // data: [8] longest extra delay of a sync, [8] longest pause, both in ns
	kindSeed     = 'X' // data: [8] new random seed
	kindTrap     = 'A' // data: see Node.SetTrap
	kindPauses   = 'G' // data: see Node.SetPauses
	kindWatch    = 'B' // data: see Node.SetWatch
	kindStalls   = 's' // data: see encodeStalls
	kindEndHold  = 'b' // data: [8] ID of the hold
	kindAffected = 'E' // the disk's fault has delayed or failed a call
	kindSyncsOK  = 'e' // the one sync that had to fail has failed
	kindTrapped  = 'Y' // the trap has triggered; data: a description
	kindHeld     = 'H' // the trap holds a goroutine; data: a description
	kindUsage    = 'N' // a request for a Usage, or its response; see Node.noteUsage
)

// The types of datagrams, which take the place of the side. The overlay shares these values.
const (
	// datagramConnected comes from a connected socket. No other would notice a refusal.
	datagramConnected = 1
	// datagramRefusal stands for ICMP's "port unreachable".
	datagramRefusal = 2
)

// packet is an encoded packet on its way through the network.
type packet struct {
	// at is the time of its arrival.
	at int64
	// seq is a sequence number that orders packets with equal times.
	seq uint64
	// from is the sender.
	from *Node
	// to is nil for the host.
	to *Node
	// b holds the header and the data.
	b []byte
}

func (p packet) kind() byte { return p.b[offsetKind] }

// streamID identifies one direction of a connection.
type streamID struct {
	// connection is unique in the world.
	connection uint64
	// side is the receiving end.
	side byte
}

// stream returns the stream of a packet that is not a datagram.
func (p packet) stream() streamID {
	return streamID{connection: binary.LittleEndian.Uint64(p.b[offsetConn:]), side: p.b[offsetSide]}
}

// provokesRefusal reports whether a machine without a process responds to p.
func (p packet) provokesRefusal() bool {
	kind := p.kind()
	if kind == kindDatagram {
		return p.b[offsetSide] == datagramConnected
	}
	return kind == kindConnect || kind == kindAccept || kind == kindData
}

// encodeWords returns the data of a packet that consists of 64-bit integers.
func encodeWords(words ...uint64) (data []byte) {
	for _, word := range words {
		data = binary.LittleEndian.AppendUint64(data, word)
	}
	return data
}

// splitNames splits names that each end in a zero byte.
func splitNames(names string) []string {
	return strings.FieldsFunc(names, func(r rune) bool { return r == 0 })
}

// newPacket returns a packet that originates from the world.
func newPacket(kind byte, at int64, ip [4]byte, data ...byte) []byte {
	b := make([]byte, headerSize+len(data))
	binary.LittleEndian.PutUint32(b, uint32(len(b)))
	b[offsetKind] = kind
	binary.LittleEndian.PutUint64(b[offsetTime:], uint64(at))
	copy(b[offsetIP:], ip[:])
	copy(b[headerSize:], data)
	return b
}
