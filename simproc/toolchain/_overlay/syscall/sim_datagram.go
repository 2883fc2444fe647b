package syscall

import "unsafe"

// simDatagram is a received datagram that waits to be read. It owns its data.
type simDatagram struct {
	from simAddress
	data []byte
}

// simGramsMax is the capacity of a socket's receive queue. Further datagrams are dropped.
const simGramsMax = 1000

// writeGram sends a datagram, and first binds the socket to a free port if it is unbound. A local
// receiver gets it after simLocalDelay, and all others through the scheduler. As in UDP, the call
// succeeds even if there is no receiver.
func (s *simSocket) writeGram(p unsafe.Pointer, n int, to simAddress) (uintptr, Errno) {
	if to == (simAddress{}) {
		return 0, EDESTADDRREQ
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
		simSend(simGram, 0, 0, to, s.self.port, data)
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
	if other := simBoundTo(SOCK_DGRAM, to); other != nil {
		other.takeGram(simDatagram{from: from, data: copied})
	}
	return uintptr(n), 0
}

// takeGram queues a datagram. It drops the datagram if the queue is full, or if the socket is
// connected to another peer.
func (s *simSocket) takeGram(d simDatagram) {
	wrongPeer := s.up && s.peer != d.from
	if wrongPeer || len(s.grams) >= simGramsMax {
		return
	}
	s.grams = append(s.grams, d)
	s.ready('r')
}

// simGramArrives delivers a datagram from another machine to the socket on its port, if any.
func simGramArrives(p simPacket) {
	if s := simBoundTo(SOCK_DGRAM, simAddress{ip: SimIP, port: p.port()}); s != nil {
		s.takeGram(simDatagram{from: p.address(), data: append([]byte(nil), p.data()...)})
	}
}

// readGram returns the oldest datagram, and discards the part of it that exceeds n bytes. It stores
// the sender's address at from, unless that is nil.
func (s *simSocket) readGram(p unsafe.Pointer, n int, from unsafe.Pointer, size *uint32) (uintptr, Errno) {
	err := s.await('r', func() bool { return len(s.grams) > 0 || s.inDone })
	if err != 0 || len(s.grams) == 0 {
		return 0, err
	}
	d := s.grams[0]
	s.grams = append(s.grams[:0], s.grams[1:]...)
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

// simReceiveFrom implements recvfrom. The only supported flag is MSG_PEEK, and only for streams.
func simReceiveFrom(fd int, p unsafe.Pointer, n, flags int, from unsafe.Pointer, size *uint32) (uintptr, Errno) {
	s := simSocketOf(fd)
	if s.kind == SOCK_DGRAM {
		return s.readGram(p, n, from, size)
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
	return s.readGram(data, int(m.Iov.Len), unsafe.Pointer(m.Name), &m.Namelen)
}
