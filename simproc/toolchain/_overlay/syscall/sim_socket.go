package syscall

import "unsafe"

// simAddress is the address of an IPv4 socket or a Unix socket. The zero ip means any address.
type simAddress struct {
	ip   [4]byte
	port int
	path string // of a Unix socket
}

// local reports whether the address is on this machine, so that its traffic bypasses the scheduler.
func (a simAddress) local() bool {
	return a.path != "" || a.ip[0] == 127 || a.ip == SimIP || a.ip == [4]byte{}
}

// simSocket is a socket or one end of a pipe. Its descriptors are real but unconnected, so that
// socket options and flags work.
type simSocket struct {
	// domain is AF_INET or AF_UNIX.
	domain int
	// kind is SOCK_STREAM, SOCK_DGRAM or simRandomDevice.
	kind int
	// fds holds the descriptors that refer to the socket. Closing the last one closes the socket.
	fds []int
	// self is the local address.
	self simAddress
	// peer is the address to which the socket is connected.
	peer simAddress
	// bound is set once the socket is in simBound.
	bound     bool
	listening bool
	// queue holds the connections that wait for accept, oldest first. The first backlog+1 of them are
	// established, and the others have got no response yet.
	queue   []*simSocket
	backlog int
	failure Errno // pending error for the next call
	blocks  bool  // blocking mode
	options simTimerOptions
	simStream
	// grams holds the received datagrams, oldest first.
	grams []simDatagram
}

var (
	simFDs []*simSocket // by descriptor
	// simBound holds the sockets that own an address, in the order in which they were bound.
	simBound []*simSocket
	// simLastPort is the last ephemeral port that was assigned.
	simLastPort int
)

// Linux's default range of ephemeral ports.
const simPortMin, simPortMax = 32768, 60999

// simStartPorts selects the ephemeral ports of a node's nth process. With those of its predecessor, it
// would receive the responses to that one's datagrams, which Linux's random ports make unlikely.
func simStartPorts(n int) {
	const stride = 10_007 // a prime, so that all processes start at different ports
	simLastPort = simPortMin + max(n-1, 0)*stride%(simPortMax-simPortMin)
}

// simLocalDelay is the latency of local connections in ns. It must be positive so that polling
// loops advance time.
const simLocalDelay = 10_000

// simPollable tells the runtime whether a descriptor is simulated, so that its poller waits for
// simReady and not for the kernel.
//
//go:linkname simPollable runtime.simPollable
func simPollable(fd int, simulated bool)

// simReady wakes the goroutines that wait to read from a descriptor ('r') or write to it ('w').
//
//go:linkname simReady runtime.simReady
func simReady(fd int, mode int32)

// simSocketOf returns the socket of a descriptor, or nil if it is a file or is not open.
func simSocketOf(fd int) *simSocket {
	if uint(fd) < uint(len(simFDs)) {
		return simFDs[fd]
	}
	return nil
}

// describe attaches a descriptor to the socket.
func (s *simSocket) describe(fd int) {
	for len(simFDs) <= fd {
		simFDs = append(simFDs, nil)
	}
	simFDs[fd] = s
	s.fds = append(s.fds, fd)
	simPollable(fd, true)
}

// ready wakes the goroutines that wait to read ('r') or write ('w').
func (s *simSocket) ready(mode int32) {
	if simStop.active {
		simStop.deferred = append(simStop.deferred, func() { s.ready(mode) })
		return
	}
	for _, fd := range s.fds {
		simReady(fd, mode)
	}
}

// takeFailure returns the pending error or 0, and clears it.
func (s *simSocket) takeFailure() Errno {
	err := s.failure
	s.failure = 0
	return err
}

// simClose implements close, for sockets and files.
func simClose(fd int) (uintptr, Errno) {
	if s := simSocketOf(fd); s != nil {
		simHold(true)
		simFDs[fd] = nil
		simPollable(fd, false)
		s.fds = simWithout(s.fds, fd)
		if len(s.fds) == 0 {
			s.close()
		}
		simHold(false)
	}
	simForget(fd)
	n, _, err := simKernel(SYS_CLOSE, uintptr(fd), 0, 0, 0, 0, 0)
	return n, err
}

// close releases the socket's address, resets the connections that were never accepted, and ends
// its stream.
func (s *simSocket) close() {
	simBound = simWithout(simBound, s)
	for _, queued := range s.queue {
		queued.closeStream(true /* aborts */)
	}
	s.closeStream(false /* aborts */)
}

// simWithout removes x from a list, in place. It avoids copy, whose writes the race detector sees.
func simWithout[T comparable](list []T, x T) []T {
	kept := list[:0]
	for _, element := range list {
		if element != x {
			kept = append(kept, element)
		}
	}
	return kept
}

// simSocketCall handles the system calls that create or use sockets.
//
//go:nosplit
//go:norace
func simSocketCall(trap, a1, a2, a3, a4, a5, a6 uintptr) (r1, r2 uintptr, err Errno) {
	p2, p4, p5 := a2, a4, a5
	fd := int(a1)
	switch trap {
	case SYS_SOCKET:
		r1, err = simNewSocket(int(a1), int(a2), int(a3))
	case simLegacyPipe, SYS_PIPE2:
		err = simNewPipe((*[2]int32)(unsafe.Pointer(a1)), a2)
	case SYS_SOCKETPAIR:
		err = EOPNOTSUPP
	default:
		if simSocketOf(fd) == nil {
			r1, r2, err = simKernel(trap, a1, a2, a3, a4, a5, a6)
			if err == 0 && simCopies(trap, a2) {
				simCopyDescriptor(fd, int(r1))
			}
			return r1, r2, err
		}
		switch trap {
		case SYS_BIND:
			err = simBind(fd, unsafe.Pointer(p2), int(a3))
		case SYS_LISTEN:
			simSocketOf(fd).listen(int(a2))
		case SYS_CONNECT:
			err = simConnect(fd, unsafe.Pointer(p2), int(a3))
		case SYS_ACCEPT, SYS_ACCEPT4:
			r1, err = simAccept(fd, unsafe.Pointer(p2), (*uint32)(unsafe.Pointer(a3)), a4)
		case SYS_SENDTO:
			r1, err = simSendTo(fd, unsafe.Pointer(p2), int(a3), unsafe.Pointer(p5), int(a6))
		case SYS_RECVFROM:
			r1, err = simReceiveFrom(fd, unsafe.Pointer(p2), int(a3), int(a4),
				unsafe.Pointer(p5), (*uint32)(unsafe.Pointer(a6)))
		case SYS_SENDMSG, SYS_RECVMSG:
			r1, err = simMessage(fd, (*Msghdr)(unsafe.Pointer(p2)), int(a3), trap == SYS_SENDMSG)
		case SYS_SETSOCKOPT:
			if a2 == SOL_SOCKET && a3 == SO_LINGER {
				l := (*Linger)(unsafe.Pointer(p4))
				simSocketOf(fd).resets = l.Onoff != 0 && l.Linger == 0
			}
			if _, _, err = simKernel(trap, a1, a2, a3, a4, a5, a6); err == 0 {
				simSocketOf(fd).setTimerOption(a2, a3, unsafe.Pointer(p4))
			}
		case SYS_SHUTDOWN:
			err = simSocketOf(fd).shutdown(int(a2))
		case SYS_GETSOCKNAME, SYS_GETPEERNAME:
			err = simName(fd, unsafe.Pointer(p2), (*uint32)(unsafe.Pointer(a3)), trap == SYS_GETPEERNAME)
		case SYS_GETSOCKOPT:
			if s := simSocketOf(fd); a2 == SOL_SOCKET && a3 == SO_ERROR {
				*(*int32)(unsafe.Pointer(p4)) = int32(s.failure)
				s.failure = 0
			} else if _, _, err = simKernel(trap, a1, a2, a3, a4, a5, a6); err == 0 {
				s.getTimerOption(a2, a3, unsafe.Pointer(p4), *(*uint32)(unsafe.Pointer(p5)))
			}
		default: // fcntl, dup
			r1, _, err = simKernel(trap, a1, a2, a3, a4, a5, a6)
			if trap == SYS_FCNTL && a2 == F_SETFL {
				simSocketOf(fd).blocks = a3&O_NONBLOCK == 0
			}
			if err == 0 && simCopies(trap, a2) {
				simSocketOf(fd).describe(int(r1))
			}
		}
	}
	if err != 0 {
		r1 = ^uintptr(0)
	}
	return r1, 0, err
}

// simCopies reports whether a system call duplicates a descriptor.
//
//go:nosplit
func simCopies(trap, command uintptr) bool {
	if trap == SYS_FCNTL {
		return command == F_DUPFD || command == F_DUPFD_CLOEXEC
	}
	return trap == SYS_DUP || trap == simLegacyDup2 || trap == SYS_DUP3
}

// simNewSocket implements socket. kind may include flags such as SOCK_NONBLOCK. Other domains than
// IPv4 and Unix fail as on a kernel without them.
func simNewSocket(domain, kind, protocol int) (uintptr, Errno) {
	if domain != AF_INET && domain != AF_UNIX {
		return 0, EAFNOSUPPORT
	}
	fd, _, err := simKernel(SYS_SOCKET, uintptr(domain), uintptr(kind), uintptr(protocol), 0, 0, 0)
	if err == 0 {
		simHold(true)
		const kindMask = 0xf // removes the flags
		s := &simSocket{domain: domain, kind: kind & kindMask, blocks: kind&SOCK_NONBLOCK == 0}
		s.options = simDefaultTimerOptions
		s.describe(int(fd))
		simHold(false)
	}
	return fd, err
}

// simNewPipe implements pipe2 with a pair of connected streams.
func simNewPipe(fds *[2]int32, flags uintptr) Errno {
	var own [2]int32 // the caller's array may be on a moving stack
	if _, _, err := simKernel(SYS_PIPE2, uintptr(unsafe.Pointer(&own)), flags, 0, 0, 0, 0); err != 0 {
		return err
	}
	*fds = own
	simHold(true)
	r, w := simPair(AF_UNIX)
	r.blocks = flags&O_NONBLOCK == 0
	w.blocks = flags&O_NONBLOCK == 0
	r.describe(int(own[0]))
	w.describe(int(own[1]))
	simHold(false)
	return 0
}

// simBind implements bind. Port 0 selects a free port. Only a Unix socket is also bound in the real
// kernel, which then detects a conflict; ports exist only in the simulation.
func simBind(fd int, p unsafe.Pointer, size int) Errno {
	s := simSocketOf(fd)
	at := simReadAddress(p, size)
	if !at.local() {
		return EADDRNOTAVAIL
	}
	if at.path != "" { // create the socket file
		simBeforeChangeOf(at.path)
		if _, _, err := simKernel(SYS_BIND, uintptr(fd), uintptr(p), uintptr(size), 0, 0, 0); err != 0 {
			return err
		}
	} else if at.port == 0 {
		at.port = simFreePort()
	}
	for _, other := range simBound {
		overlap := other.self.ip == at.ip || other.self.ip == [4]byte{} || at.ip == [4]byte{}
		if other.kind == s.kind && at.path == "" && other.self.port == at.port && overlap {
			return EADDRINUSE
		}
	}
	simHold(true)
	s.self = at
	s.bound = true
	simBound = append(simBound, s)
	simHold(false)
	return 0
}

// simFreePort returns the next ephemeral port to which no socket is bound.
func simFreePort() int {
	for {
		simLastPort++
		if simLastPort > simPortMax {
			simLastPort = simPortMin
		}
		used := false
		for _, s := range simBound {
			used = used || s.self.port == simLastPort
		}
		if !used {
			return simLastPort
		}
	}
}

// simBoundTo returns the socket that is bound to a local address, or nil.
func simBoundTo(kind int, to simAddress) *simSocket {
	for i := len(simBound) - 1; i >= 0; i-- {
		s := simBound[i]
		addressMatches := s.self.ip == to.ip || s.self.ip == [4]byte{}
		if addressMatches && s.kind == kind && s.self.path == to.path && s.self.port == to.port {
			return s
		}
	}
	return nil
}

// simBacklogMax is Linux's default for net.core.somaxconn.
const simBacklogMax = 4096

// listen implements listen. Package net cannot read the limit from /proc, and passes the outdated
// SOMAXCONN for it.
func (s *simSocket) listen(backlog int) {
	if backlog == SOMAXCONN || uint(backlog) > simBacklogMax {
		backlog = simBacklogMax
	}
	s.listening = true
	if len(s.queue) == 0 { // otherwise it determines which connections are established
		s.backlog = backlog
	}
}

// isFull reports whether a listener has no room for another connection. Linux admits one more than
// the backlog.
func (s *simSocket) isFull() bool { return len(s.queue) > s.backlog }

// enqueue adds the accepting end of a new connection to a listener. Linux ignores the request while
// the listener is full, and the dialer repeats it. Here, it waits instead.
func (s *simSocket) enqueue(end *simSocket) {
	end.listener = s
	end.options = s.options
	if !s.isFull() {
		end.establish()
	}
	s.queue = append(s.queue, end)
	s.ready('r')
}

// simAccept implements accept4. A connection is established when its request arrives, and may
// already hold data, so this only gives it a descriptor.
func simAccept(fd int, p unsafe.Pointer, size *uint32, flags uintptr) (uintptr, Errno) {
	s := simSocketOf(fd)
	if !s.listening {
		return 0, EINVAL
	}
	if err := s.await('r', func() bool { return len(s.queue) > 0 }); err != 0 {
		return 0, err
	}
	own, _, err := simKernel(SYS_SOCKET, uintptr(s.domain), SOCK_STREAM|flags, 0, 0, 0, 0)
	if err != 0 {
		return 0, err
	}
	simHold(true)
	defer simHold(false)
	a := s.queue[0]
	s.queue = simWithout(s.queue, a)
	if s.isFull() {
		s.queue[s.backlog].establish()
	}
	a.describe(int(own))
	a.blocks = flags&SOCK_NONBLOCK == 0
	simWriteAddress(a.domain, a.peer, p, size)
	return own, 0
}

// simName implements getsockname, or getpeername if peer is set.
func simName(fd int, p unsafe.Pointer, size *uint32, peer bool) Errno {
	s := simSocketOf(fd)
	at := s.self
	if peer {
		at = s.peer
		if !s.isConnected() {
			return ENOTCONN
		}
	}
	simWriteAddress(s.domain, at, p, size)
	return 0
}

// simReadAddress decodes a struct sockaddr of size bytes, whose port is in network byte order.
func simReadAddress(p unsafe.Pointer, size int) (a simAddress) {
	if size < 2 {
		return a
	}
	if *(*uint16)(p) == AF_INET {
		raw := (*RawSockaddrInet4)(p)
		a.ip = raw.Addr
		a.port = int(raw.Port>>8 | raw.Port<<8)
		return a
	}
	path := unsafe.Slice((*byte)(unsafe.Add(p, 2)), size-2)
	for len(path) > 1 && path[len(path)-1] == 0 {
		path = path[:len(path)-1]
	}
	a.path = string(path)
	return a
}

// simWriteAddress encodes a as a struct sockaddr at p, unless p is nil, and stores its length in
// size. It assumes that the buffer is large enough.
func simWriteAddress(domain int, a simAddress, p unsafe.Pointer, size *uint32) {
	if p == nil {
		return
	}
	if domain == AF_INET {
		*(*RawSockaddrInet4)(p) = RawSockaddrInet4{
			Family: AF_INET,
			Port:   uint16(a.port)>>8 | uint16(a.port)<<8,
			Addr:   a.ip,
		}
		*size = SizeofSockaddrInet4
		return
	}
	raw := (*RawSockaddrUnix)(p)
	raw.Family = AF_UNIX
	for i := range len(a.path) {
		raw.Path[i] = int8(a.path[i])
	}
	*size = uint32(2 + len(a.path))
	// A name that starts with a zero byte is abstract, and has no terminator.
	if a.path != "" && a.path[0] != 0 {
		raw.Path[len(a.path)] = 0
		*size++
	}
}

// await blocks until ready returns true. For a nonblocking descriptor, it returns EAGAIN instead.
// It polls at intervals that grow from 1 µs to 10 ms, and returns EBADF if the socket is closed
// meanwhile.
func (s *simSocket) await(mode int32, ready func() bool) Errno {
	for delay := int64(1000); !ready(); delay = min(2*delay, 10e6) {
		if !s.blocks {
			return EAGAIN
		}
		simSleep(delay)
		if len(s.fds) == 0 {
			return EBADF
		}
	}
	return 0
}
