//go:build amd64 || arm64

package disk

import (
	"encoding/binary"
	"slices"

	"golang.org/x/sys/unix"
)

// aioRequest is struct iocb of linux/aio_abi.h.
type aioRequest struct {
	_ [12]byte
	// Flags holds the RWF flags of a write.
	Flags uint32
	// Opcode is the operation.
	Opcode uint16
	_      uint16
	// FD is the descriptor of the file.
	FD uint32
	// Buffer is the address of the data, or of the iovecs.
	Buffer uint64
	// Count is the number of bytes, or of iovecs.
	Count uint64
	// Offset is the position in the file.
	Offset int64
	_      [16]byte
}

// The AIO operations that change a file or make it durable.
const (
	aioWrite     = 1
	aioFsync     = 2
	aioFdatasync = 3
	aioWritev    = 8
)

// aioNote describes the limits of handleAIO.
const aioNote = "a process uses kernel AIO, whose requests never fail, and are durable as soon as a sync of " +
	"their file is submitted"

// handleAIO records the requests of io_submit. Their completion is not intercepted, so a sync takes
// effect when it is submitted. A slow disk delays that submission instead. It does so despite
// RWF_NOWAIT, because Linux refuses such a request only in its completion.
func (s *supervisor) handleAIO(c *call) verdict {
	const pointerSize = 8
	v := passThrough
	for i := range int64(c.args[1]) {
		var address uint64
		var r aioRequest
		if !readValue(c.tid, c.args[2]+uint64(i)*pointerSize, &address) || !readValue(c.tid, address, &r) {
			s.checkAccess(c)
			break // the kernel stops here too
		}
		syncs := r.Opcode == aioFsync || r.Opcode == aioFdatasync
		if !syncs && r.Opcode != aioWrite && r.Opcode != aioWritev {
			continue
		}
		st, ok := s.statDataFile(c, r.FD)
		if !ok {
			continue
		}
		if s.d.poweredOff {
			return verdict{kind: actionHang}
		}
		s.d.addNote(aioNote)
		s.reconsiderMapping(c, inodeOf(&st))
		if syncs {
			s.d.undo.recordSync(inodeOf(&st))
		} else {
			syncs = s.recordAIOWrite(c, &r, &st)
		}
		if syncs {
			v = verdict{kind: actionDelayThenContinue}
		}
	}
	return v
}

// recordAIOWrite records a write to the data file st, and reports whether it is synchronous.
func (s *supervisor) recordAIOWrite(c *call, r *aioRequest, st *unix.Stat_t) (isSynchronous bool) {
	d := s.d
	length := int64(r.Count)
	if r.Opcode == aioWritev {
		length, _ = readLength(c.tid, r.Buffer, r.Count) // 0 if the kernel will reject it
	}
	_, flags, err := s.fds.position(c.tid, r.FD, inodeOf(st))
	e, ok := newExtent(st, r.Offset, length, flags, r.Flags)
	if err != nil || !ok || e.durable {
		// The write may complete at any time, so content that is saved later may still lack it.
		d.undo.untrack(inodeOf(st))
		d.undo.commitJournal()
		return e.durable
	}
	f := d.track(st, fdFile(c.tid, r.FD), e)
	d.saveExtent(f, st, e)
	return false
}

// Constants of linux/io_uring.h.
const (
	// ringSetupFlagsAt is the offset of the flags in struct io_uring_params.
	ringSetupFlagsAt = 8
	// ringPolled is IORING_SETUP_SQPOLL: the kernel takes requests without a system call.
	ringPolled = 1 << 1
	// ringRegistered is IORING_ENTER_REGISTERED_RING: an index replaces the ring's descriptor.
	ringRegistered = 1 << 4
	// ringRequestsOffset is IORING_OFF_SQES, the mmap offset of the array of requests.
	ringRequestsOffset = 0x10000000
	// ringRequestSize is the size of struct io_uring_sqe, whose first byte is the operation.
	ringRequestSize = 64
	// ringFlagsAt is the offset of the IOSQE flags in a request.
	ringFlagsAt = 1
	// ringFDAt is the offset of the descriptor in a request.
	ringFDAt = 4
	// ringWriteFlagsAt is the offset of the RWF flags in a request.
	ringWriteFlagsAt = 28
	// ringFixedFile is IOSQE_FIXED_FILE: an index replaces the request's descriptor.
	ringFixedFile = 1 << 0
)

// harmlessRingOps lists the io_uring operations that neither change nor sync a file.
var harmlessRingOps = []byte{
	0, 14, 40, // NOP, ASYNC_CANCEL, MSG_RING
	1, 4, 21, 22, // READV, READ_FIXED, STATX, READ
	6, 7, 29, // POLL_ADD, POLL_REMOVE, EPOLL_CTL
	11, 12, 15, // TIMEOUT, TIMEOUT_REMOVE, LINK_TIMEOUT
	13, 16, 34, 45, // ACCEPT, CONNECT, SHUTDOWN, SOCKET
	9, 26, 47, 48, // SENDMSG, SEND, SEND_ZC, SENDMSG_ZC
	10, 27, 31, 32, // RECVMSG, RECV, PROVIDE_BUFFERS, REMOVE_BUFFERS
}

// descriptorRingOps lists the operations that are harmless for a socket or a pipe: WRITEV,
// WRITE_FIXED, CLOSE and WRITE.
var descriptorRingOps = []byte{2, 5, 19, 23}

// handleRingSetup stops all tracking if the requests of a new ring cannot be inspected.
func (s *supervisor) handleRingSetup(c *call) verdict {
	var flags uint32
	if !readValue(c.tid, c.args[1]+ringSetupFlagsAt, &flags) {
		s.checkAccess(c)
	} else if flags&ringPolled != 0 {
		s.d.untrackAll("a process uses io_uring with a polling thread (SQPOLL), which is not intercepted")
	}
	return s.hangIfPoweredOff(passThrough)
}

// handleRingEnter stops all tracking once a ring may change or sync a file. Many programs, such as
// those that use libuv, have a ring only for their sockets.
func (s *supervisor) handleRingEnter(c *call, fd uint32) verdict {
	if !s.d.poweredOff && !s.d.undo.suspended && !s.isHarmlessRing(c, fd) && s.l.isPending(c) {
		s.d.untrackAll("a process may write or sync files through io_uring, which is not intercepted")
	}
	return s.hangIfPoweredOff(passThrough)
}

// isHarmlessRing reports whether all requests in a ring are known to be harmless. It checks every
// slot, so it need not know which ones are being submitted. The mapping is not kept, because it
// would keep the ring and its sockets open.
func (s *supervisor) isHarmlessRing(c *call, fd uint32) bool {
	if c.args[3]&ringRegistered != 0 {
		return false
	}
	ring, err := fetchFD(c.tid, fd)
	if err != nil {
		return false
	}
	defer unix.Close(ring)
	var st unix.Stat_t
	if unix.Fstat(ring, &st) != nil {
		return false
	}
	requests, err := unix.Mmap(ring, ringRequestsOffset, s.ringSizes[inodeOf(&st)], unix.PROT_READ, unix.MAP_SHARED)
	if err != nil {
		return false
	}
	defer unix.Munmap(requests)
	// If the process has mapped more than the array, reading the rest would raise SIGBUS.
	if err := unix.Madvise(requests, unix.MADV_POPULATE_READ); err == unix.EFAULT {
		return false
	}
	for r := range slices.Chunk(requests, ringRequestSize) {
		if len(r) < ringRequestSize || !s.isHarmlessRequest(r) {
			return false
		}
	}
	return true
}

// isHarmlessRequest reports whether an io_uring request cannot affect the undo log.
func (s *supervisor) isHarmlessRequest(r []byte) bool {
	if !slices.Contains(descriptorRingOps, r[0]) {
		return slices.Contains(harmlessRingOps, r[0])
	}
	fd := binary.LittleEndian.Uint32(r[ringFDAt:])
	syncs := binary.LittleEndian.Uint32(r[ringWriteFlagsAt:])&(unix.RWF_SYNC|unix.RWF_DSYNC) != 0
	return r[ringFlagsAt]&ringFixedFile == 0 && !s.fds.intercepts(fd) && !syncs
}
