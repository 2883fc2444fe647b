package syscall

import "unsafe"

// simStream is the state of an ordered byte stream, carried by packets or directly to a local peer.
type simStream struct {
	id      uint64 // connection ID; 0 if local
	side    byte
	mate    *simSocket
	in      []byte // received data
	read    int    // read offset within in
	up      bool   // connected
	broken  bool
	inDone  bool // the peer has finished writing
	outDone bool
	resets  bool // close sends a reset

	sent, confirmed uint64 // bytes written, and those that the peer has read
	taken, reported uint64 // bytes read, and those reported to the peer
}

// simWindowSize bounds the bytes in flight, like the buffers of both endpoints.
const simWindowSize = 1 << 20

var (
	simConnections uint64 // number of the latest connection
	simConnected   = map[uint64]*simSocket{}
)

func (s *simSocket) key() uint64 { return s.id<<1 | uint64(s.side) }

// simOpenConnections returns the connections to other machines, in descriptor order.
func simOpenConnections() []*simSocket {
	var all []*simSocket
	for fd, s := range simFDs {
		if s != nil && s.id != 0 && s.fds[0] == fd {
			all = append(all, s)
		}
		if s != nil && s.fds[0] == fd {
			for _, a := range s.accepted {
				if a.id != 0 {
					all = append(all, a)
				}
			}
		}
	}
	return all
}

// simPair returns a pair of connected sockets.
func simPair(domain int) (a, b *simSocket) {
	a, b = &simSocket{domain: domain, kind: SOCK_STREAM}, &simSocket{domain: domain, kind: SOCK_STREAM}
	a.mate, b.mate, a.up, b.up = b, a, true, true
	return a, b
}

func simConnect(fd int, p unsafe.Pointer, size int) Errno {
	s, to := simSocketOf(fd), simReadAddress(p, size)
	if s.up {
		return EISCONN
	}
	if to.ip == [4]byte{} {
		to.ip = [4]byte{127, 0, 0, 1}
	}
	simHold(true)
	defer simHold(false)
	if s.self.port == 0 && s.domain == AF_INET {
		s.self.port = simFreePort()
	}
	if s.self.ip == [4]byte{} && s.domain == AF_INET {
		if s.self.ip = SimIP; to.ip[0] == 127 {
			s.self.ip = to.ip
		}
	}
	s.peer = to
	if s.kind == SOCK_DGRAM {
		s.up = true
		if !s.bound {
			s.bound = true
			simBound = append(simBound, s)
		}
		return 0
	}
	if to.local() {
		return s.connectLocally(to)
	}
	simConnections++
	s.id = uint64(SimIP[3])<<48 | simConnections
	simConnected[s.key()] = s
	simSend(simSyn, 1, s.id, to, s.self.port, nil)
	return EINPROGRESS
}

func (s *simSocket) connectLocally(to simAddress) Errno {
	simHold(false)
	simSleep(simLocalDelay)
	simHold(true)
	listener := simBoundTo(SOCK_STREAM, to)
	if listener == nil || !listener.listening {
		return ECONNREFUSED
	}
	other := &simSocket{domain: s.domain, kind: SOCK_STREAM, self: to, peer: s.self}
	other.mate, s.mate, other.up, s.up = s, other, true, true
	listener.accepted = append(listener.accepted, other)
	listener.ready('r')
	return 0
}

func simRead(fd int, p unsafe.Pointer, n int) (uintptr, Errno) {
	s := simSocketOf(fd)
	if s == nil {
		simMoved(fd)
		n, _, err := simKernel(SYS_READ, uintptr(fd), uintptr(p), uintptr(n), 0, 0, 0)
		return n, err
	}
	switch s.kind {
	case SOCK_DGRAM:
		return s.readGram(p, n, nil, nil)
	case simRandomDevice:
		return simRandomBytes(p, n), 0
	}
	return s.readStream(p, n, false)
}

func (s *simSocket) readStream(p unsafe.Pointer, n int, peek bool) (uintptr, Errno) {
	if !s.up && !s.broken {
		return 0, ENOTCONN
	}
	if err := s.await('r', func() bool { return s.read < len(s.in) || s.inDone || s.broken }); err != 0 {
		return 0, err
	}
	got := copy(unsafe.Slice((*byte)(p), n), s.in[s.read:])
	if got == 0 && s.failure != 0 && n > 0 {
		err := s.failure
		s.failure = 0
		return 0, err
	}
	if peek || got == 0 {
		return uintptr(got), 0
	}
	if s.read += got; s.read == len(s.in) {
		s.in, s.read = s.in[:0], 0
	}
	s.taken += uint64(got)
	if s.taken-s.reported >= simWindowSize/4 {
		s.reported = s.taken
		simHold(true)
		if s.mate != nil {
			s.mate.confirm(s.taken)
		} else if s.id != 0 {
			var data [8]byte
			simPut64(data[:], s.taken)
			simSend(simWindow, s.side^1, s.id, s.peer, 0, data[:])
		}
		simHold(false)
	}
	return uintptr(got), 0
}

func (s *simSocket) confirm(taken uint64) {
	s.confirmed = taken
	s.ready('w')
}

func simWrite(fd int, p unsafe.Pointer, n int) (uintptr, Errno) {
	s := simSocketOf(fd)
	if s == nil {
		return simWriteFile(fd, p, n, -1)
	}
	if s.kind == SOCK_DGRAM {
		return s.writeGram(p, n, s.peer)
	}
	return s.writeStream(p, n)
}

func (s *simSocket) writeStream(p unsafe.Pointer, n int) (uintptr, Errno) {
	if s.failure != 0 {
		err := s.failure
		s.failure = 0
		return 0, err
	}
	if s.outDone || s.broken {
		return 0, EPIPE
	}
	if !s.up {
		return 0, ENOTCONN
	}
	if err := s.await('w', func() bool { return s.sent-s.confirmed < simWindowSize || s.broken }); err != 0 {
		return 0, err
	}
	n = min(n, int(simWindowSize-(s.sent-s.confirmed)))
	s.sent += uint64(n)
	data := unsafe.Slice((*byte)(p), n)
	simHold(true)
	if s.mate != nil {
		s.mate.in = append(s.mate.in, data...)
		s.mate.ready('r')
		simHold(false)
		simSleep(simLocalDelay)
		return uintptr(n), 0
	}
	simSend(simData, s.side^1, s.id, s.peer, 0, data)
	simHold(false)
	return uintptr(n), 0
}

func (s *simSocket) shutdown(how int) Errno {
	if !s.up {
		return ENOTCONN
	}
	simHold(true)
	defer simHold(false)
	if how != SHUT_RD && !s.outDone && !s.broken {
		s.outDone = true
		if s.mate != nil {
			s.mate.inDone = true
			s.mate.ready('r')
		} else if s.id != 0 {
			simSend(simFin, s.side^1, s.id, s.peer, 0, nil)
		}
	}
	if how != SHUT_WR {
		s.inDone = true
		s.ready('r')
	}
	return 0
}

// closeStream closes a stream. As in TCP, it resets the connection if data is unread or SO_LINGER
// requests it.
func (s *simSocket) closeStream() {
	if s.id != 0 {
		delete(simConnected, s.key())
	}
	if s.read < len(s.in) || s.resets {
		s.abort()
		return
	}
	if s.shutdown(SHUT_WR); s.mate != nil {
		s.mate.broken = true // writes get EPIPE, but buffered data stays readable
		s.mate.ready('w')
	}
}

func (s *simSocket) abort() {
	if s.id != 0 {
		delete(simConnected, s.key())
	}
	if s.broken {
		return
	}
	s.broken = true
	if s.mate != nil {
		s.mate.fail(ECONNRESET)
	} else if s.id != 0 {
		simSend(simReset, s.side^1, s.id, s.peer, 0, nil)
	}
}

func simStreamArrives(p simPacket) {
	side, id := p[5], p.id()
	if p[4] == simSyn {
		simSynArrives(p)
		return
	}
	s := simConnected[id<<1|uint64(side)]
	if s == nil {
		if p[4] != simReset && p[4] != simFin && p[4] != simWindow {
			simSend(simReset, side^1, id, p.address(), 0, nil)
		}
		return
	}
	switch p[4] {
	case simAck:
		if s.broken { // reset when the peer's previous process exited
			simSend(simReset, side^1, id, p.address(), 0, nil)
			return
		}
		s.up = true
		s.ready('w')
	case simReset:
		if s.up {
			s.fail(ECONNRESET)
		} else {
			s.fail(ECONNREFUSED)
		}
	case simData:
		s.in = append(s.in, p.data()...)
		s.ready('r')
	case simWindow:
		s.confirm(simGet64(p.data()))
	case simFin:
		s.inDone = true
		s.ready('r')
	}
}

func simSynArrives(p simPacket) {
	from, self := p.address(), simAddress{ip: SimIP, port: p.port()}
	listener := simBoundTo(SOCK_STREAM, self)
	if listener == nil || !listener.listening {
		simSend(simReset, 0, p.id(), from, 0, nil)
		return
	}
	s := &simSocket{domain: AF_INET, kind: SOCK_STREAM, self: self, peer: from}
	s.id, s.side, s.up = p.id(), 1, true
	simConnected[s.key()] = s
	listener.accepted = append(listener.accepted, s)
	listener.ready('r')
	simSend(simAck, 0, s.id, from, 0, nil)
}

// simVector implements readv and writev.
func simVector(fd int, p unsafe.Pointer, parts int, write bool) (uintptr, Errno) {
	total := uintptr(0)
	for _, part := range unsafe.Slice((*Iovec)(p), parts) {
		if part.Len == 0 {
			continue
		}
		call := simRead
		if write {
			call = simWrite
		}
		n, err := call(fd, unsafe.Pointer(part.Base), int(part.Len))
		if err != 0 && total == 0 {
			return 0, err
		}
		if total += n; err != 0 || n < uintptr(part.Len) {
			break
		}
	}
	return total, 0
}
