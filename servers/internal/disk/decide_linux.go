//go:build amd64 || arm64

package disk

import (
	"os"

	"golang.org/x/sys/unix"
)

// passThrough is the verdict for a call that the kernel executes unchanged.
var passThrough = verdict{kind: actionContinue}

// emulated returns the verdict for a call that was executed on behalf of the kernel.
//
// An error that is not an errno is reported to the process as EIO.
func emulated(err error) verdict {
	e, ok := err.(unix.Errno)
	if !ok && err != nil {
		e = unix.EIO
	}
	return verdict{kind: actionReturn, errno: e}
}

// decide decides how to handle a call. d.mu must be held.
//
// It applies the call's effects on the undo log, but leaves syncs and the response to handle.
func (s *supervisor) decide(c *call) verdict {
	s.d.endDurableWrite(c.tid)
	fd := uint32(c.args[0])
	switch c.nr {
	case unix.SYS_WRITE, unix.SYS_PWRITE64, unix.SYS_WRITEV, unix.SYS_PWRITEV, unix.SYS_PWRITEV2,
		unix.SYS_FTRUNCATE, unix.SYS_FALLOCATE, unix.SYS_IOCTL:
		return s.handleWrite(c, fd)
	case unix.SYS_READ, unix.SYS_PREAD64, unix.SYS_READV, unix.SYS_PREADV, unix.SYS_PREADV2:
		return s.handleRead(c, fd)
	case unix.SYS_SENDFILE:
		return s.handleCopy(c, uint32(c.args[1]), fd)
	case unix.SYS_COPY_FILE_RANGE, unix.SYS_SPLICE:
		return s.handleCopy(c, fd, uint32(c.args[2]))
	case unix.SYS_FSYNC, unix.SYS_FDATASYNC:
		return s.handleSync(c, fd)
	case unix.SYS_SYNC, unix.SYS_SYNCFS:
		return s.hangIfPoweredOff(verdict{kind: actionSync, syncs: []span{whole(allFiles)}})
	case unix.SYS_MSYNC:
		return s.handleMsync(c)
	case unix.SYS_OPENAT:
		return s.handleOpen(c, int(int32(c.args[2])), uint32(c.args[3]))
	case unix.SYS_OPENAT2:
		return s.handleOpenat2(c)
	case unix.SYS_CLOSE:
		s.fds.drop(fd)
	case unix.SYS_FLOCK:
		s.handleLock(c, fd)
	case unix.SYS_FCNTL:
		command := uint32(c.args[1])
		if command != unix.F_DUPFD && command != unix.F_DUPFD_CLOEXEC {
			s.handleLock(c, fd)
		} else if minimum := uint32(c.args[2]); minimum < s.fds.data.from {
			return s.handleDup(c, fd, command == unix.F_DUPFD_CLOEXEC)
		}
	case unix.SYS_DUP:
		return s.handleDup(c, fd, false /* closeOnExec */)
	case unix.SYS_DUP3:
		s.handleDupTo(c, fd, uint32(c.args[1]))
	case unix.SYS_MMAP:
		s.handleMmap(c, uint32(c.args[4]))
	case unix.SYS_MPROTECT:
		s.handleMprotect(c)
	default:
		return s.handleDirChange(c)
	}
	return passThrough
}

// hangIfPoweredOff returns v, or a verdict that blocks the call if the power is cut.
func (s *supervisor) hangIfPoweredOff(v verdict) verdict {
	if s.d.poweredOff {
		return verdict{kind: actionHang}
	}
	return v
}

// statDataFile returns the status of the file that a descriptor refers to, and whether it is in the
// data directory.
func (s *supervisor) statDataFile(c *call, fd uint32) (st unix.Stat_t, ok bool) {
	name := fdFile(c.tid, fd)
	if unix.Stat(name, &st) != nil {
		s.checkAccess(c)
		return st, false
	}
	if kind := st.Mode & unix.S_IFMT; kind != unix.S_IFREG && kind != unix.S_IFDIR {
		return st, false
	}
	// A file that is already known needs no lookup of its path.
	id := inodeOf(&st)
	if s.d.undo.files[id] != nil || s.fds.copies[fd].id == id {
		return st, true
	}
	path, err := os.Readlink(name)
	return st, err == nil && (path == s.d.realDir || path == s.d.tempDir || s.d.containsPath(path))
}

// handleRead handles any call that reads an open file. The kernel performs the read, unless it must fail.
func (s *supervisor) handleRead(c *call, fd uint32) verdict {
	if _, isDataFile := s.fds.copies[fd]; isDataFile && s.d.errorTrap == nil {
		return passThrough
	}
	if path := currentName(fdFile(c.tid, fd)); !s.d.containsPath(path) {
		s.d.reportOpen(path, unix.O_RDONLY)
	} else if err := s.d.injectError(trapRead, path); err != nil {
		return emulated(err)
	}
	return passThrough
}

// handleCopy handles a call that copies data between two descriptors.
func (s *supervisor) handleCopy(c *call, from, to uint32) verdict {
	if v := s.handleRead(c, from); v.kind != actionContinue || !s.fds.intercepts(to) {
		return v
	}
	return s.handleWrite(c, to)
}

// handleSync handles fsync and fdatasync. The filter passes all of them, because a program may sync
// a directory or a file that it has opened read-only, with an ordinary descriptor.
func (s *supervisor) handleSync(c *call, fd uint32) verdict {
	st, ok := s.statDataFile(c, fd)
	if !ok {
		return passThrough
	}
	if isRegular(&st) && !s.fds.intercepts(fd) {
		s.followCallerFD(c, fd) // if it is writable, it may have arrived over a socket
	}
	if err := s.injectErrorOnDescriptor(c, fd, trapSync); err != nil {
		return emulated(err)
	}
	if s.fireTrapOnDescriptor(c, fd, trapSync) {
		return verdict{kind: actionHang}
	}
	return s.hangIfPoweredOff(verdict{kind: actionSync, syncs: []span{whole(inodeOf(&st))}})
}

// handleLock closes the copies of a file that is about to be locked. They would hold the lock after
// the process has exited.
func (s *supervisor) handleLock(c *call, fd uint32) {
	s.fds.drop(fd)
	if st, ok := s.statDataFile(c, fd); ok {
		s.fds.dropFile(inodeOf(&st))
	}
}
