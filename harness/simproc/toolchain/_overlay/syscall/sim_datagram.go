package syscall

import "unsafe"

type simDatagram struct {
	from simAddress
	data []byte
}

// simGramsMax is the capacity of a socket's receive queue. Further datagrams are dropped.
const simGramsMax = 1000

func (s *simSocket) writeGram(p unsafe.Pointer, n int, to simAddress) (uintptr, Errno) {
	if to == (simAddress{}) {
		return 0, EDESTADDRREQ
	}
	simHold(true)
	defer simHold(false)
	if !s.bound {
		s.self.port, s.bound = simFreePort(), true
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
	copied := append([]byte(nil), data...)
	simHold(false)
	simSleep(simLocalDelay)
	simHold(true)
	if other := simBoundTo(SOCK_DGRAM, to); other != nil {
		other.takeGram(simDatagram{from, copied})
	}
	return uintptr(n), 0
}

func (s *simSocket) takeGram(d simDatagram) {
	if s.up && s.peer != d.from || len(s.grams) >= simGramsMax {
		return
	}
	s.grams = append(s.grams, d)
	s.ready('r')
}

func simGramArrives(p simPacket) {
	if s := simBoundTo(SOCK_DGRAM, simAddress{ip: SimIP, port: p.port()}); s != nil {
		s.takeGram(simDatagram{p.address(), append([]byte(nil), p.data()...)})
	}
}

func (s *simSocket) readGram(p unsafe.Pointer, n int, from unsafe.Pointer, size *uint32) (uintptr, Errno) {
	if err := s.await('r', func() bool { return len(s.grams) > 0 || s.inDone }); err != 0 || len(s.grams) == 0 {
		return 0, err
	}
	d := s.grams[0]
	s.grams = append(s.grams[:0], s.grams[1:]...)
	simWriteAddress(s.domain, d.from, from, size)
	return uintptr(copy(unsafe.Slice((*byte)(p), n), d.data)), 0
}

func simSendTo(fd int, p unsafe.Pointer, n int, to unsafe.Pointer, size int) (uintptr, Errno) {
	s := simSocketOf(fd)
	if s.kind == SOCK_DGRAM && to != nil {
		return s.writeGram(p, n, simReadAddress(to, size))
	}
	return simWrite(fd, p, n)
}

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
	m.Controllen, m.Flags = 0, 0
	return s.readGram(data, int(m.Iov.Len), unsafe.Pointer(m.Name), &m.Namelen)
}
