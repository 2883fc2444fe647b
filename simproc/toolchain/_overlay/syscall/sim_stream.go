package syscall

import "unsafe"

// simStream is the state of an ordered byte stream, carried by packets or directly to a local peer.
//
// The scheduler delivers the packets of a stream reliably and in order, so there are no sequence
// numbers and no retransmissions. The client sends simSyn, and the server responds with simAck or
// simReset. Each side then sends simData, grants more of the window with simWindow, and ends with
// simFin or simReset.
type simStream struct {
	id uint64 // connection ID; 0 if local
	// side is 0 for the end that connected and 1 for the end that accepted. A packet carries the
	// side of its receiver.
	side byte
	// mate is the other end of a local connection or pipe, or nil.
	mate *simSocket
	in   []byte // received data
	read int    // read offset within in
	up   bool   // connected
	// broken is set once the connection has failed or the local peer has closed it. Writes then
	// fail.
	broken bool
	inDone bool // the peer has finished writing
	// outDone is set once this end has shut down writing.
	outDone bool
	resets  bool // close sends a reset

	// The byte counts of flow control. sent-confirmed is at most simWindowSize.
	sent      uint64 // written by this end
	confirmed uint64 // of those, known to have been read by the peer
	taken     uint64 // read by this end
	reported  uint64 // of those, reported to the peer
}

// simWindowSize bounds the bytes in flight, like the buffers of both endpoints.
const simWindowSize = 1 << 20

var (
	simConnections uint64 // number of the latest connection
	// simConnected holds the connections to other machines by key. It is never iterated, so its
	// order cannot affect a run.
	simConnected = map[uint64]*simSocket{}
)

// key identifies this end of a connection in simConnected.
func (s *simSocket) key() uint64 { return s.id<<1 | uint64(s.side) }

// simOpenConnections returns the connections to other machines, in descriptor order.
func simOpenConnections() []*simSocket {
	var all []*simSocket
	for fd, s := range simFDs {
		// A socket with several descriptors is visited at its first one.
		if s != nil && s.id != 0 && s.fds[0] == fd {
			all = append(all, s)
		}
		// A connection that waits for accept has no descriptor yet.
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
	a = &simSocket{domain: domain, kind: SOCK_STREAM}
	b = &simSocket{domain: domain, kind: SOCK_STREAM}
	a.mate = b
	b.mate = a
	a.up = true
	b.up = true
	return a, b
}

// simConnect implements connect. A datagram socket only records its peer, and a local stream is
// connected or refused before the call returns. For a stream to another machine, the call returns
// EINPROGRESS, even in blocking mode, and the socket becomes writable when the response arrives.
func simConnect(fd int, p unsafe.Pointer, size int) Errno {
	s := simSocketOf(fd)
	to := simReadAddress(p, size)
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
		s.self.ip = SimIP
		if to.ip[0] == 127 {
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
	// The address makes the ID unique among machines.
	s.id = uint64(SimIP[3])<<48 | simConnections
	simConnected[s.key()] = s
	simSend(simSyn, 1, s.id, to, s.self.port, nil)
	return EINPROGRESS
}

// connectLocally connects s to a listener on this machine. The caller has called simHold, which is
// released during the delay.
func (s *simSocket) connectLocally(to simAddress) Errno {
	simHold(false)
	simSleep(simLocalDelay)
	simHold(true)
	listener := simBoundTo(SOCK_STREAM, to)
	if listener == nil || !listener.listening {
		return ECONNREFUSED
	}
	other := &simSocket{domain: s.domain, kind: SOCK_STREAM, self: to, peer: s.self}
	other.mate = s
	s.mate = other
	other.up = true
	s.up = true
	listener.accepted = append(listener.accepted, other)
	listener.ready('r')
	return 0
}

// simRead implements read, for sockets, the random devices and files.
func simRead(fd int, p unsafe.Pointer, n int) (uintptr, Errno) {
	s := simSocketOf(fd)
	if s == nil {
		if err := simFailDescriptor(simOpRead, fd); err != 0 {
			return 0, err
		}
		simMoved(fd)
		simPrepareBuffer(p, n)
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

// readStream reads up to n bytes, and leaves them in the buffer if peek is set. Buffered data comes
// before a pending error, after which the stream appears to have ended.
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
	s.read += got
	if s.read == len(s.in) {
		s.in = s.in[:0]
		s.read = 0
	}
	s.taken += uint64(got)
	// Reporting a quarter of the window at a time keeps the number of packets low.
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

// confirm records that the peer has read taken bytes in total, which may unblock a writer.
func (s *simSocket) confirm(taken uint64) {
	s.confirmed = taken
	s.ready('w')
}

// simWrite implements write, for sockets and files.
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

// writeStream writes as many of the n bytes as the window has room for, and waits only if it is
// full. As in TCP, success does not mean that the peer will receive the data.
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
		// Time passes for a standalone process anyway, so its reader need not always come first.
		if !simStandalone || simDraw()%2 == 0 {
			simSleep(simLocalDelay)
		}
		return uintptr(n), 0
	}
	simSend(simData, s.side^1, s.id, s.peer, 0, data)
	simHold(false)
	return uintptr(n), 0
}

// shutdown ends the directions that how selects. The peer sees the end of the stream after all data
// that was written before.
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
	s.shutdown(SHUT_WR)
	if s.mate != nil {
		s.mate.broken = true // writes get EPIPE, but buffered data stays readable
		s.mate.ready('w')
	}
}

// abort resets the connection, unless it is already broken. The peer gets ECONNRESET.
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

// simStreamArrives handles a packet of a connection to another machine.
func simStreamArrives(p simPacket) {
	side, id := p[simOffsetSide], p.id()
	if p[simOffsetKind] == simSyn {
		simSynArrives(p)
		return
	}
	s := simConnected[id<<1|uint64(side)]
	if s == nil {
		// The connection is closed, or belonged to an earlier process. A reset is never answered,
		// which would start an endless exchange.
		if p[simOffsetKind] != simReset && p[simOffsetKind] != simFin && p[simOffsetKind] != simWindow {
			simSend(simReset, side^1, id, p.address(), 0, nil)
		}
		return
	}
	switch p[simOffsetKind] {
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

// simSynArrives accepts a connection request on behalf of the listener, or refuses it if there is
// none. The backlog has no limit.
func simSynArrives(p simPacket) {
	from := p.address()
	self := simAddress{ip: SimIP, port: p.port()}
	listener := simBoundTo(SOCK_STREAM, self)
	if listener == nil || !listener.listening {
		simSend(simReset, 0, p.id(), from, 0, nil)
		return
	}
	s := &simSocket{domain: AF_INET, kind: SOCK_STREAM, self: self, peer: from}
	s.id = p.id()
	s.side = 1
	s.up = true
	simConnected[s.key()] = s
	listener.accepted = append(listener.accepted, s)
	listener.ready('r')
	simSend(simAck, 0, s.id, from, 0, nil)
}

// simVector implements readv and writev. It makes one call for each part, and stops at the first
// short one. An error is returned only if nothing was transferred.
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
		total += n
		if err != 0 || n < uintptr(part.Len) {
			break
		}
	}
	return total, 0
}
