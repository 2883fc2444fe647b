//go:build amd64 || arm64

package disk

import (
	"fmt"
	"os"
	"slices"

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
	fd := uint32(c.args[0])
	switch c.nr {
	case unix.SYS_WRITE, unix.SYS_PWRITE64, unix.SYS_WRITEV, unix.SYS_PWRITEV, unix.SYS_PWRITEV2,
		unix.SYS_FTRUNCATE, unix.SYS_FALLOCATE:
		return s.handleWrite(c, fd)
	case unix.SYS_FSYNC, unix.SYS_FDATASYNC:
		return s.handleSync(c.tid, fd)
	case unix.SYS_SYNC, unix.SYS_SYNCFS:
		return s.hangIfPoweredOff(verdict{kind: actionSync, sync: allFiles})
	case unix.SYS_MSYNC:
		return s.hangIfPoweredOff(verdict{kind: actionSyncThenContinue, sync: allMappings})
	case unix.SYS_OPENAT:
		return s.handleOpen(c)
	case unix.SYS_CLOSE, unix.SYS_FLOCK:
		s.fds.drop(fd)
	case unix.SYS_FCNTL:
		if c.args[1] == unix.F_DUPFD || c.args[1] == unix.F_DUPFD_CLOEXEC {
			return s.handleDup(c, fd, c.args[1] == unix.F_DUPFD_CLOEXEC)
		}
		s.fds.drop(fd) // the file is about to be locked
	case unix.SYS_DUP:
		return s.handleDup(c, fd, false /* closeOnExec */)
	case unix.SYS_DUP3:
		if to := uint32(c.args[1]); to >= firstNonStdFD && to < s.fds.data.from {
			s.d.addNote(fmt.Sprintf("a process duplicated a data file to descriptor %d; "+
				"writes through it are not intercepted", to))
		}
	case unix.SYS_MMAP:
		s.handleMmap(c.tid, uint32(c.args[4]))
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
func (s *supervisor) statDataFile(tid, fd uint32) (st unix.Stat_t, ok bool) {
	name := fdFile(tid, fd)
	if unix.Stat(name, &st) != nil {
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
	return st, err == nil && (path == s.d.realDir || s.d.containsPath(path))
}

// handleSync handles fsync and fdatasync. The filter passes all of them, because a program may sync
// a directory or a file that it has opened read-only, with an ordinary descriptor.
func (s *supervisor) handleSync(tid, fd uint32) verdict {
	st, ok := s.statDataFile(tid, fd)
	if !ok {
		return passThrough
	}
	if s.d.trap != nil && !s.d.poweredOff {
		if path, err := os.Readlink(fdFile(tid, fd)); err == nil {
			if fired := s.d.fireTrap(false /* rename */, path); fired {
				return verdict{kind: actionHang}
			}
		}
	}
	return s.hangIfPoweredOff(verdict{kind: actionSync, sync: inodeOf(&st)})
}

// handleOpen opens a data file on behalf of the process and assigns it a descriptor in the range
// that the filter intercepts.
func (s *supervisor) handleOpen(c *call) verdict {
	d := s.d
	flags := int(int32(c.args[2]))
	path, ok := d.resolvePath(c.tid, c.args[0], c.args[1])
	if !ok || flags&unix.O_PATH != 0 {
		return passThrough
	}
	if flags&unix.O_TMPFILE == unix.O_TMPFILE {
		return emulated(unix.EOPNOTSUPP) // programs fall back to a named file
	}

	// Only regular files are tracked, whether they exist or are about to be created.
	var st unix.Stat_t
	err := unix.Stat(path, &st)
	irregular := err == nil && st.Mode&unix.S_IFMT != unix.S_IFREG
	danglingLink := err != nil && unix.Lstat(path, &st) == nil
	if irregular || danglingLink {
		return passThrough
	}
	if d.poweredOff {
		return verdict{kind: actionHang}
	}
	fd, err := d.open(path, flags, uint32(c.args[3]), c.tid)
	if err != nil {
		return emulated(err)
	}
	return s.installFD(c, fd, flags&unix.O_CLOEXEC != 0)
}

// installFD responds with a data descriptor and takes ownership of fd.
func (s *supervisor) installFD(c *call, fd int, closeOnExec bool) verdict {
	var st unix.Stat_t
	var n uint32
	err := unix.Fstat(fd, &st)
	if err == nil {
		n, err = s.fds.allocFD(c.tid)
	}
	if err != nil {
		unix.Close(fd)
		return emulated(err)
	}
	// Register it before responding, because the process may close it immediately.
	s.fds.copies[n] = fdCopy{fd: fd, id: inodeOf(&st), tid: c.tid}
	if e := s.l.addFD(c, fd, n, closeOnExec); e != 0 {
		s.fds.drop(n)
		return emulated(e)
	}
	return verdict{kind: actionResponded}
}

// handleDup duplicates a data descriptor within the intercepted range. The kernel would choose the
// lowest free number, which the filter ignores.
func (s *supervisor) handleDup(c *call, fd uint32, closeOnExec bool) verdict {
	original, ok := s.fds.copies[fd]
	if !ok {
		s.d.addNote("a process duplicated a locked or inherited descriptor; " +
			"writes through the copy are not intercepted")
		return passThrough
	}
	copied, err := unix.FcntlInt(uintptr(original.fd), unix.F_DUPFD_CLOEXEC, 0)
	if err != nil {
		return emulated(err)
	}
	return s.installFD(c, copied, closeOnExec)
}

// handleMmap records that a file is memory-mapped, so its writes cannot be intercepted.
func (s *supervisor) handleMmap(tid, fd uint32) {
	st, ok := s.statDataFile(tid, fd)
	if !ok {
		return
	}
	s.d.undo.untrack(inodeOf(&st))
	path, _ := os.Readlink(fdFile(tid, fd))
	s.d.addNote(path + " is written through a memory mapping (mmap), which is not intercepted; " +
		"these writes survive a power loss")
}

// addNote adds a warning for Notes, unless it is a duplicate or there are too many. d.mu must be
// held.
func (d *Disk) addNote(text string) {
	if len(d.notes) < notesMax && !slices.Contains(d.notes, text) {
		d.notes = append(d.notes, text)
	}
}
