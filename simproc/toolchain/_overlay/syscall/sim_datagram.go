package syscall

import "unsafe"

// simDatagram is a received datagram that waits to be read. It owns its data.
type simDatagram struct {
	from simAddress
	data []byte
}

// simGramsMax is the capacity of a socket's receive queue. Further datagrams are dropped.
const simGramsMax = 1000

// simGramBytesMax is the size of the largest UDP datagram.
const simGramBytesMax = 65507

// simHostIP is the address of simproc.HostAddr, whose requests may have any size.
var simHostIP = [4]byte{10, 0, 255, 254}

// The types of datagrams, which take the place of a packet's side. Package simproc shares the values.
const (
	simGramPlain = iota
	// simGramConnected comes from a connected socket. No other would notice a refusal.
	simGramConnected
	// simGramRefusal stands for ICMP's "port unreachable".
	simGramRefusal
)

// writeGram sends a datagram, and first binds the socket to a free port if it is unbound. A local
// receiver gets it after simLocalDelay, and all others through the scheduler. As in UDP, the call
// succeeds even if there is no receiver, but the next call on a connected socket then fails.
func (s *simSocket) writeGram(p unsafe.Pointer, n int, to simAddress) (uintptr, Errno) {
	if to == (simAddress{}) {
		return 0, EDESTADDRREQ
	}
	if s.domain == AF_INET && n > simGramBytesMax && to.ip != simHostIP {
		return 0, EMSGSIZE
	}
	if s.failure != 0 {
		return 0, s.takeFailure()
	}
	simHold(true)
	defer simHold(false)
	if !s.bound {
		s.self.port = simFreePort()
		s.bound = true
		simBound = append(simBound, s)
	}
	data := unsafe.Slice((*byte)(p), n)
	if !to.local() {
		gramType := byte(simGramPlain)
		if s.up {
			gramType = simGramConnected
		}
		simSend(simGram, gramType, 0, to, s.self.port, data)
		return uintptr(n), 0
	}
	from := s.self
	if from.ip == [4]byte{} && s.domain == AF_INET {
		from.ip = to.ip
	}
	// The caller may reuse its buffer while the datagram waits to be read.
	copied := append([]byte(nil), data...)
	simHold(false)
	simSleep(simLocalDelay)
	simHold(true)
	if !simDeliverGram(to, simDatagram{from: from, data: copied}) {
		s.noteRefusal(to)
	}
	return uintptr(n), 0
}

// simDeliverGram queues a datagram, or drops it if the queue is full. It returns false if no socket
// at the address receives from the sender.
func simDeliverGram(to simAddress, d simDatagram) bool {
	s := simBoundTo(SOCK_DGRAM, to)
	if s == nil || (s.up && s.peer != d.from) {
		return false
	}
	if len(s.grams) < simGramsMax {
		s.grams = append(s.grams, d)
		s.ready('r')
	}
	return true
}

// noteRefusal records that a datagram has found no receiver at an address.
func (s *simSocket) noteRefusal(at simAddress) {
	if s.up && s.peer == at {
		s.failure = ECONNREFUSED
		s.ready('r')
	}
}

// simGramArrives handles a datagram from another machine.
func simGramArrives(p simPacket) {
	from, to := p.address(), simAddress{ip: SimIP, port: p.port()}
	if p[simOffsetSide] == simGramRefusal {
		if s := simBoundTo(SOCK_DGRAM, to); s != nil {
			s.noteRefusal(from)
		}
		return
	}
	isDelivered := simDeliverGram(to, simDatagram{from: from, data: append([]byte(nil), p.data()...)})
	if !isDelivered && p[simOffsetSide] == simGramConnected {
		simSend(simGram, simGramRefusal, 0, from, to.port, nil)
	}
}

// readGram returns a pending error or else the oldest datagram, and discards the part of it that
// exceeds n bytes. It stores the sender's address at from, unless that is nil.
func (s *simSocket) readGram(p unsafe.Pointer, n, flags int, from unsafe.Pointer, size *uint32) (uintptr, Errno) {
	if err := s.await('r', func() bool { return len(s.grams) > 0 || s.readsDone || s.failure != 0 }); err != 0 {
		return 0, err
	}
	if s.failure != 0 || len(s.grams) == 0 {
		return 0, s.takeFailure()
	}
	d := s.grams[0]
	if flags&MSG_PEEK == 0 {
		s.grams = append(s.grams[:0], s.grams[1:]...)
	}
	simWriteAddress(s.domain, d.from, from, size)
	return uintptr(copy(unsafe.Slice((*byte)(p), n), d.data)), 0
}

// simSendTo implements sendto. A stream ignores the address.
func simSendTo(fd int, p unsafe.Pointer, n int, to unsafe.Pointer, size int) (uintptr, Errno) {
	s := simSocketOf(fd)
	if s.kind == SOCK_DGRAM && to != nil {
		return s.writeGram(p, n, simReadAddress(to, size))
	}
	return simWrite(fd, p, n)
}

// simReceiveFrom implements recvfrom. The only supported flag is MSG_PEEK.
func simReceiveFrom(fd int, p unsafe.Pointer, n, flags int, from unsafe.Pointer, size *uint32) (uintptr, Errno) {
	s := simSocketOf(fd)
	if s.kind == SOCK_DGRAM {
		return s.readGram(p, n, flags, from, size)
	}
	return s.readStream(p, n, flags&MSG_PEEK != 0)
}

// simMessage implements sendmsg and recvmsg, without control data.
func simMessage(fd int, m *Msghdr, flags int, send bool) (uintptr, Errno) {
	s := simSocketOf(fd)
	if s.kind != SOCK_DGRAM || m.Iovlen != 1 {
		m.Controllen = 0
		return simVector(fd, unsafe.Pointer(m.Iov), int(m.Iovlen), send)
	}
	data := unsafe.Pointer(m.Iov.Base)
	if send {
		return simSendTo(fd, data, int(m.Iov.Len), unsafe.Pointer(m.Name), int(m.Namelen))
	}
	m.Controllen = 0
	m.Flags = 0
	return s.readGram(data, int(m.Iov.Len), flags, unsafe.Pointer(m.Name), &m.Namelen)
}
