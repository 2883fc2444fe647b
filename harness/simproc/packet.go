package simproc

import "encoding/binary"

// A packet is what processes send each other, and what the world tells them:
//
//	[4] length  [1] kind  [1] side  [8] time  [8] connection  [4] address  [2] port  [2] port of the sender  data
//
// All numbers are little endian. The address is the receiver's when a process sends, and the sender's when one arrives.
const (
	atKind, atSide, atTime, atConn, atIP, atPort, atFrom, headerSize = 4, 5, 6, 14, 22, 26, 28, 30
)

// Kinds of packets. The others, for data and the ends of a stream, only pass.
const (
	kindConnect  = 'S'
	kindReset    = 'R'
	kindGone     = 'Z' // all connections with the address are reset
	kindDatagram = 'U'
	kindSignal   = 'T' // port is the signal
	kindPowerCut = 'P'
	kindKill     = 'Q' // the process ends at once, and passes on what it has not synced
	kindLost     = 'L' // the answer to it; data: [8] how many writes were lost
	kindJump     = 'J' // the clock goes to the packet's time at once: the process had been stopped
	kindClock    = 'C' // data: [8] by how many ns the wall clock is ahead
	kindDisk     = 'I' // data: [8] ns that a sync takes longer, [1] flags
	kindChance   = 'X' // data: [8] from which all chance of the process follows
)

type packet struct {
	at int64
	// no keeps packets of one time in the order in which they were sent.
	no       uint64
	from, to *Node // to is nil for the host
	b        []byte
}

func (p packet) kind() byte { return p.b[atKind] }

// newPacket is one of the world's own.
func newPacket(kind byte, at int64, ip [4]byte, data ...byte) []byte {
	b := append(make([]byte, headerSize, headerSize+len(data)), data...)
	binary.LittleEndian.PutUint32(b, uint32(len(b)))
	b[atKind] = kind
	binary.LittleEndian.PutUint64(b[atTime:], uint64(at))
	copy(b[atIP:], ip[:])
	return b
}
