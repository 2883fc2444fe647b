package syscall

import "unsafe"

// simStream is the state of an ordered byte stream, carried by packets or directly to a local peer.
//
// The scheduler delivers the packets of a stream reliably and in order, so there are no sequence
// numbers and no retransmissions. The client sends simSyn, and the server responds with simAck or
// simReset. Each side then sends simData, grants more of the window with simWindow, and ends with
// simClosed or simReset. simFin ends only one direction. sim_timeouts.go has the timers.
//
// Linux specifies the results of all calls. TestSocketsMatchLinux compares them.
type simStream struct {
	id uint64 // connection ID; 0 if local
	// side is 0 for the end that connected and 1 for the end that accepted. A packet carries the
	// side of its receiver.
	side byte
	// mate is the other end of a local connection or pipe, or nil.
	mate *simSocket
	// listener is the socket that has received the request for this end, or nil.
	listener *simSocket
	in       []byte // received data
	read     int    // read offset within in
	up       bool   // the connection has been established
	// broken is set once the connection has been reset, or this end has been closed.
	broken     bool
	inDone     bool // the peer has finished writing
	peerClosed bool // the peer has also closed its socket
	// readsDone and outDone are set once this end has shut down reading and writing.
	readsDone, outDone bool
	resets             bool // SO_LINGER is 0

	// The byte counts of flow control. sent-confirmed is at most simWindowSize.
	sent      uint64 // written by this end
	confirmed uint64 // of those, known to have been read by the peer
	taken     uint64 // read by this end
	reported  uint64 // of those, reported to the peer

	// heardAt is the time of the latest segment or acknowledgment from the peer.
	heardAt int64
	// sentAt is the time of the oldest unacknowledged segment, or else of the latest segment.
	sentAt int64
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

// unregister removes this end from simConnected.
func (s *simSocket) unregister() {
	if s.id != 0 {
		delete(simConnected, s.key())
	}
}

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
			for _, a := range s.queue {
				if a.id != 0 {
					all = append(all, a)
				}
			}
		}
	}
	return all
}

// simCloseConnections closes the connections to other machines, as Linux does when a process ends.
func simCloseConnections() {
	for _, s := range simOpenConnections() {
		isQueued := len(s.fds) == 0
		s.closeStream(isQueued)
	}
}

// simPeerIsGone resets the connections to a machine, except those that it has closed in order after
// reading all data.
func simPeerIsGone(ip [4]byte) {
	for _, s := range simOpenConnections() {
		if s.peer.ip == ip && !(s.peerClosed && s.confirmed == s.sent) {
			s.receive(simReset, nil)
		}
	}
}

// isTCP distinguishes TCP from Unix sockets and pipes, whose ends know each other's state.
func (s *simSocket) isTCP() bool { return s.domain == AF_INET && s.kind == SOCK_STREAM }

// hasEnded reports whether TCP has forgotten the connection, although its data may be unread.
func (s *simSocket) hasEnded() bool { return s.isTCP() && (s.broken || (s.inDone && s.outDone)) }

// isConnected reports whether the socket has a peer.
func (s *simSocket) isConnected() bool { return s.up && !s.hasEnded() }

// send passes a segment to the other end, if there is one. The caller has called simHold.
func (s *simSocket) send(kind byte, data []byte) {
	if kind == simData || kind == simFin || kind == simAck {
		s.noteSent()
	}
	if s.mate != nil {
		s.mate.receive(kind, data)
	} else if s.id != 0 {
		simSend(kind, s.side^1, s.id, s.peer, 0, data)
	}
}

// sendTaken sends a segment with the number of bytes that this end has read.
func (s *simSocket) sendTaken(kind byte) {
	var data [8]byte
	simPut64(data[:], s.taken)
	s.reported = s.taken
	s.send(kind, data[:])
}

// establish completes the handshake at the accepting end.
func (s *simSocket) establish() {
	s.up = true
	s.send(simAck, nil)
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

// simConnect implements connect. If a nonblocking socket must wait for the response, the call
// returns EINPROGRESS, and the socket becomes writable when the response arrives.
func simConnect(fd int, p unsafe.Pointer, size int) Errno {
	s := simSocketOf(fd)
	if err := s.dial(simReadAddress(p, size)); err != 0 {
		return err
	}
	if s.await('w', func() bool { return s.up || s.broken }) != 0 {
		return EINPROGRESS
	}
	if !s.up {
		return s.takeFailure()
	}
	return 0
}

// dial requests a connection. A datagram socket only records its peer.
func (s *simSocket) dial(to simAddress) Errno {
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
	s.sentAt = simKernelNow()
	if to.local() {
		return s.connectLocally(to)
	}
	simConnections++
	// The address makes the ID unique among machines.
	s.id = uint64(SimIP[3])<<48 | simConnections
	simConnected[s.key()] = s
	simSend(simSyn, 1, s.id, to, s.self.port, nil)
	return 0
}

// connectLocally connects s to a listener on this machine. The caller has called simHold, which is
// released during the delay.
func (s *simSocket) connectLocally(to simAddress) Errno {
	simHold(false)
	simSleep(simLocalDelay)
	simHold(true)
	if isFile := to.path != "" && to.path[0] != 0; isFile && !simExists(to.path) {
		return ENOENT
	}
	listener := simBoundTo(SOCK_STREAM, to)
	if listener == nil || !listener.listening {
		return ECONNREFUSED
	}
	if listener.isFull() && !s.isTCP() && !s.blocks {
		return EAGAIN
	}
	other := &simSocket{domain: s.domain, kind: SOCK_STREAM, self: to, peer: s.self}
	other.mate = s
	s.mate = other
	listener.enqueue(other)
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
		return s.readGram(p, n, 0, nil, nil)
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
	isReadable := func() bool { return s.read < len(s.in) || s.inDone || s.readsDone || s.broken }
	if err := s.await('r', isReadable); err != 0 {
		return 0, err
	}
	got := copy(unsafe.Slice((*byte)(p), n), s.in[s.read:])
	// Once TCP has received the end of the stream, only a write reports a reset.
	if got == 0 && n > 0 && !(s.isTCP() && s.inDone) {
		return 0, s.takeFailure()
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
	// Reporting a quarter of the window at a time keeps the number of packets low. A writer that waits
	// learns of less, or its user timeout would take a slow reader for one that has stopped.
	freed := s.taken - s.reported
	writerWaits := freed+uint64(len(s.in)-s.read) >= simWindowSize
	if freed >= simWindowSize/4 || (writerWaits && freed >= simWindowSize/64) {
		simHold(true)
		s.sendTaken(simWindow)
		simHold(false)
	}
	return uintptr(got), 0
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
	if !s.up && !s.broken {
		return 0, ENOTCONN
	}
	isWritable := func() bool { return s.sent-s.confirmed < simWindowSize || s.refusesWrites() }
	if err := s.await('w', isWritable); err != 0 {
		return 0, err
	}
	switch {
	case s.isTCP() && s.failure != 0:
		return 0, s.takeFailure()
	case s.refusesWrites():
		return 0, EPIPE
	case n == 0:
		return 0, 0
	}
	simHold(true)
	n = min(n, int(simWindowSize-(s.sent-s.confirmed)))
	s.sent += uint64(n)
	s.send(simData, unsafe.Slice((*byte)(p), n))
	simHold(false)
	// Time passes for a standalone process anyway, so its reader need not always come first.
	if s.mate != nil && (!simStandalone || simDraw()%2 == 0) {
		simSleep(simLocalDelay)
	}
	return uintptr(n), 0
}

// refusesWrites reports whether a write fails. TCP learns that its peer no longer reads only from the
// reset that a write provokes, so that write succeeds.
func (s *simSocket) refusesWrites() bool {
	return s.outDone || s.broken || (!s.isTCP() && (s.peerClosed || s.mate.readsDone))
}

// shutdown ends the directions that how selects. The peer sees the end of the stream after all data
// that was written before.
func (s *simSocket) shutdown(how int) Errno {
	if !s.isConnected() {
		return ENOTCONN
	}
	simHold(true)
	defer simHold(false)
	if how != SHUT_RD && !s.outDone {
		s.outDone = true
		s.send(simFin, nil)
		s.ready('w')
	}
	if how != SHUT_WR {
		s.readsDone = true
		s.ready('r')
		if s.mate != nil {
			s.mate.ready('w')
		}
	}
	return 0
}

// closeStream closes a stream. It resets the connection if aborts is set, the handshake is incomplete,
// data is unread, or SO_LINGER requests it.
func (s *simSocket) closeStream(aborts bool) {
	s.unregister()
	switch {
	case s.hasEnded():
	case aborts || !s.up || s.read < len(s.in) || (s.resets && s.isTCP()):
		s.send(simReset, nil)
	default:
		s.sendTaken(simClosed)
	}
	s.broken = true
}

// simProvokesReset reports whether a segment for a connection that does not exist gets a reset.
func simProvokesReset(kind byte) bool { return kind == simAck || kind == simData }

// receive handles a segment from the other end.
func (s *simSocket) receive(kind byte, data []byte) {
	if kind == simData && s.readsDone && s.outDone {
		s.receive(simReset, nil) // TCP treats this end as closed
	}
	if s.broken || s.hasEnded() {
		if simProvokesReset(kind) {
			s.send(simReset, nil)
		}
		return
	}
	s.heardAt = simKernelNow()
	switch kind {
	case simAck:
		s.up = true
		s.ready('w')
	case simReset:
		s.noteReset()
	case simData:
		s.in = append(s.in, data...)
		s.ready('r')
	case simWindow:
		s.confirmed = simGet64(data)
		s.ready('w')
	case simFin:
		s.inDone = true
		s.ready('r')
	case simClosed:
		s.peerClosed = true
		s.receive(simWindow, data)
		s.receive(simFin, nil)
	}
}

// noteReset breaks the connection and wakes all waiters. A later call returns the error, once.
func (s *simSocket) noteReset() {
	switch {
	case !s.up && s.listener != nil: // the dialer has given up
		s.listener.queue = simWithout(s.listener.queue, s)
		s.unregister()
	case !s.up:
		s.failure = ECONNREFUSED
	case s.isTCP() && s.inDone:
		s.failure = EPIPE
	default:
		s.failure = ECONNRESET
	}
	s.broken = true
	s.ready('r')
	s.ready('w')
}

// simStreamArrives handles a packet of a connection to another machine.
func simStreamArrives(p simPacket) {
	kind, side, id := p[simOffsetKind], p[simOffsetSide], p.id()
	switch s := simConnected[id<<1|uint64(side)]; {
	case kind == simSyn:
		simSynArrives(p)
	case s != nil:
		s.receive(kind, p.data())
	case simProvokesReset(kind): // the connection is closed, or belonged to an earlier process
		simSend(simReset, side^1, id, p.address(), 0, nil)
	}
}

// simSynArrives passes a connection request to the listener, or refuses it if there is none.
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
	simConnected[s.key()] = s
	listener.enqueue(s)
}

// simGather concatenates the parts of a write, up to the size of the window.
func simGather(parts []Iovec) []byte {
	size := 0
	for _, part := range parts {
		size += int(part.Len)
	}
	data := make([]byte, min(size, simWindowSize))
	rest := data
	for _, part := range parts {
		rest = rest[copy(rest, unsafe.Slice(part.Base, part.Len)):]
	}
	return data
}

// simVector implements readv and writev. A socket gets a single write, since the peer's reaction to
// one part must not fail the next. Otherwise it makes one call for each part, and stops at the first
// short one. An error is returned only if nothing was transferred.
func simVector(fd int, p unsafe.Pointer, parts int, write bool) (uintptr, Errno) {
	if write && simSocketOf(fd) != nil {
		data := simGather(unsafe.Slice((*Iovec)(p), parts))
		return simWrite(fd, unsafe.Pointer(unsafe.SliceData(data)), len(data))
	}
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
