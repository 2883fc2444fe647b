//go:build amd64 || arm64

package disk

import (
	"bytes"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

// handleOpen opens a data file on behalf of the process and assigns it a descriptor in the range
// that the filter intercepts. The call is openat or openat2.
func (s *supervisor) handleOpen(c *call, flags int, mode uint32) verdict {
	d := s.d
	name := s.pathArgument(c, c.args[1])
	if name == "" || flags&unix.O_PATH != 0 {
		return passThrough
	}
	unnamed := flags&unix.O_TMPFILE == unix.O_TMPFILE
	if unnamed {
		name += "/unnamed" // the argument is the directory of the new file
	}
	follow := !unnamed && !isExclusive(flags) && flags&unix.O_NOFOLLOW == 0
	path := resolvePath(c.tid, c.args[0], name, follow)
	if strings.HasSuffix(path, "/") || (unnamed && !d.containsPath(path)) {
		return passThrough
	}
	if !d.containsPath(path) {
		return s.handleOpenOutside(c, name, path, flags)
	}
	var st unix.Stat_t
	existed := !unnamed && unix.Lstat(path, &st) == nil
	creates := !existed && !unnamed && flags&unix.O_CREAT != 0
	if err := d.openError(path, existed, creates); err != nil {
		return emulated(err)
	}
	// Only regular files are tracked, whether they exist or are about to be created.
	if existed && !isRegular(&st) {
		return passThrough
	}
	if d.poweredOff || (creates && d.fireTrap(beforeCall, trapCreation, path)) {
		return verdict{kind: actionHang}
	}

	var fd int
	var err error
	if unnamed {
		fd, err = createFile(filepath.Dir(path), flags, mode, c.tid)
	} else {
		fd, err = d.open(path, flags, mode, c.tid)
	}
	if err == unix.EMFILE {
		d.untrackAll("Ordeal has reached its own open-file limit")
		return passThrough
	}
	if err != nil {
		return emulated(err)
	}
	defer unix.Close(fd)
	if creates && d.fireTrap(afterCall, trapCreation, path) {
		return verdict{kind: actionHang}
	}
	closeOnExec := flags&unix.O_CLOEXEC != 0
	if n, ok := s.installFD(c, fd, closeOnExec); ok {
		s.fds.keep(c.tid, n, fd)
		return verdict{kind: actionResponded}
	}
	if errno := s.l.addFD(c, fd, lowestFD, closeOnExec); errno != 0 {
		return emulated(errno)
	}
	s.followDescriptor(ownFDFile(fd), flags, "was opened with too many open files or a lowered open-file limit")
	return verdict{kind: actionResponded}
}

// isExclusive reports whether open flags require the creation of the file.
func isExclusive(flags int) bool { return flags&unix.O_CREAT != 0 && flags&unix.O_EXCL != 0 }

// handleOpenat2 treats openat2 as openat, unless the kernel is going to reject the call.
func (s *supervisor) handleOpenat2(c *call) verdict {
	name := s.pathArgument(c, c.args[1])
	how, ok := readOpenHow(c)
	if !ok || (how.Flags&modifyingOpenFlags == 0 && how.Resolve&unix.RESOLVE_IN_ROOT != 0) {
		return passThrough
	}
	if how.Resolve != 0 {
		err := probeRestrictions(dirFile(c.tid, c.args[0]), name, how.Resolve)
		if err == unix.EXDEV && how.Resolve&unix.RESOLVE_IN_ROOT != 0 {
			s.d.untrackAll("a process opens files with RESOLVE_IN_ROOT")
		}
		if err == unix.EXDEV || err == unix.ELOOP {
			return s.hangIfPoweredOff(passThrough)
		}
	}
	return s.handleOpen(c, int(how.Flags), uint32(how.Mode))
}

// readOpenHow returns the options of an openat2 call. ok is false if they are invalid.
func readOpenHow(c *call) (how unix.OpenHow, ok bool) {
	size := c.args[3]
	if size < unix.SizeofOpenHow || size > pageSize || !readValue(c.tid, c.args[2], &how) {
		return how, false
	}
	extension := make([]byte, size-unix.SizeofOpenHow)
	readMemory(c.tid, c.args[2]+unix.SizeofOpenHow, extension)
	// The kernel validates the options before it rejects the empty path.
	_, err := unix.Openat2(unix.AT_FDCWD, "", &how)
	return how, err == unix.ENOENT && len(bytes.Trim(extension, "\x00")) == 0
}

// probeRestrictions looks up name in dir with the RESOLVE flags of openat2. The error is EXDEV or
// ELOOP if the flags forbid the name or change its meaning.
func probeRestrictions(dir, name string, resolve uint64) error {
	if resolve&unix.RESOLVE_IN_ROOT != 0 {
		resolve = resolve&^unix.RESOLVE_IN_ROOT | unix.RESOLVE_BENEATH
	}
	from, err := unix.Open(dir, unix.O_PATH|unix.O_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(from)
	fd, err := unix.Openat2(from, name, &unix.OpenHow{Flags: unix.O_PATH | unix.O_CLOEXEC, Resolve: resolve})
	if err == nil {
		unix.Close(fd)
	}
	return err
}

// open is open(2), with the owner and mode of a new file derived from thread tid.
//
// Creation and truncation are separate steps, because the undo log must know whether each has
// occurred.
func (d *Disk) open(path string, flags int, mode, tid uint32) (fd int, err error) {
	if flags&unix.O_CREAT != 0 {
		// With O_EXCL, success proves that this call has created the file.
		fd, err = createFile(path, flags|unix.O_EXCL, mode, tid)
		if err == nil {
			d.undo.recordCreation(path)
			return fd, nil
		}
		if err != unix.EEXIST || isExclusive(flags) {
			return fd, err
		}
	}
	fd, err = unix.Open(path, flags&^(unix.O_CREAT|unix.O_TRUNC)|unix.O_CLOEXEC, 0)
	if err != nil || flags&unix.O_TRUNC == 0 {
		return fd, err
	}
	if err := d.truncate(path, 0); err != nil {
		unix.Close(fd)
		return 0, err
	}
	return fd, nil
}

// createFile is open(2) on behalf of thread tid, for flags that always create a file.
func createFile(path string, flags int, mode, tid uint32) (fd int, err error) {
	fd, err = unix.Open(path, flags|unix.O_CLOEXEC, mode)
	if err == nil {
		setOwnerAndMode(ownFDFile(fd), mode, tid)
	}
	return fd, err
}

// installFD responds with a duplicate of fd in the intercepted range, and returns its number. If
// the process cannot have such a descriptor, ok is false and the call still needs a response.
func (s *supervisor) installFD(c *call, fd int, closeOnExec bool) (n uint32, ok bool) {
	const tries = 2 // the second begins at the start of the range
	for range tries {
		n, err := s.fds.allocFD(c.tid)
		if err != nil {
			break
		}
		if errno := s.l.addFD(c, fd, n, closeOnExec); errno == 0 {
			return n, true
		}
		s.fds.next = s.fds.data.from // a lowered limit may still include the start of the range
	}
	return 0, false
}

// handleDup duplicates a data descriptor within the intercepted range. The kernel would choose the
// lowest free number, which the filter ignores.
func (s *supervisor) handleDup(c *call, fd uint32, closeOnExec bool) verdict {
	st, ok := s.statDataFile(c, fd)
	if !ok {
		return passThrough
	}
	if original := s.fds.copies[fd]; original.id == inodeOf(&st) {
		if n, ok := s.installFD(c, original.fd, closeOnExec); ok {
			s.fds.keep(c.tid, n, original.fd)
			return verdict{kind: actionResponded}
		}
	} else if fetched, err := fetchFD(c.tid, fd); err == nil {
		defer unix.Close(fetched) // no copy is kept, because the file may be locked
		if _, ok := s.installFD(c, fetched, closeOnExec); ok {
			return verdict{kind: actionResponded}
		}
	}
	s.followCallerFD(c, fd)
	return passThrough
}

// handleDupTo records that descriptor to is about to become a duplicate of from.
func (s *supervisor) handleDupTo(c *call, from, to uint32) {
	s.fds.drop(to)
	if s.fds.intercepts(to) {
		return
	}
	if _, ok := s.statDataFile(c, from); ok {
		s.followCallerFD(c, from)
	}
}

// openError returns the error that a fault or a trap gives to the opening of a data file, or nil.
func (d *Disk) openError(path string, existed, creates bool) error {
	switch {
	case d.fault.NoDescriptors && !d.poweredOff:
		d.affectedCalls++
		return unix.EMFILE
	case existed:
		return d.injectError(trapOpening, path)
	case creates:
		return d.injectError(trapCreation, path)
	}
	return nil
}
