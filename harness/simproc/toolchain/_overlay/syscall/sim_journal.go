package syscall

import "unsafe"

// Directory changes follow ext4, which journals them in order, so a power loss undoes a suffix of
// them. Syncing a directory, or a file with a new name or size, commits all earlier changes. So
// does the periodic journal commit.

// simNameChange is a directory change that the journal has not committed. The real directory
// already shows it.
type simNameChange struct {
	// at is the time of the change.
	at   int64
	call uintptr // SYS_OPENAT for a new file, SYS_MKDIRAT, SYS_UNLINKAT, SYS_RENAMEAT
	// path is the absolute path that was created, removed or renamed.
	path string
	new  string // target of a rename
	dir  bool   // a directory was removed
	lost int    // descriptor of the file that had this name, or -1
	// replaced is set if a rename put a file with unsynced writes in place of another file. ext4
	// then writes that data before it commits the rename (auto_da_alloc).
	replaced *simFile
	upto     int // changes of replaced that are written before the rename
}

var (
	// simNames holds the uncommitted changes, oldest first. Changes are numbered from the start of
	// the process, so simNamesGone+len(simNames) is the number of all changes so far.
	simNames     []simNameChange
	simNamesGone int // number of committed changes
)

const (
	// simNamesWritten is ext4's journal commit interval.
	simNamesWritten = 5e9
	// simNamesMax bounds the number of descriptors kept for removed files.
	simNamesMax = 200
)

// simAbsolute returns the absolute path of a name in a directory.
func simAbsolute(dir int, name string) string {
	if name != "" && name[0] == '/' {
		return name
	}
	if path := simPathOf(dir); path != "" {
		return path + "/" + name
	}
	return name
}

// simPathOf returns the path of an open file or directory. It returns "" if the kernel knows none.
func simPathOf(fd int) string {
	link := "/proc/self/cwd\x00"
	if fd != simCurrentDir {
		link = "/proc/self/fd/" + simItoa(fd) + "\x00"
	}
	var path [4096]byte
	at := simCurrentDir
	n, _, err := simKernel(SYS_READLINKAT, uintptr(at), uintptr(unsafe.Pointer(unsafe.StringData(link))),
		uintptr(unsafe.Pointer(&path)), uintptr(len(path)), 0, 0)
	if err != 0 {
		return ""
	}
	return string(path[:n])
}

// simString returns a copy of a C string.
func simString(p *byte) string { return string(unsafe.Slice(p, simLength(p))) }

// simPathCall makes a real system call with an absolute path.
func simPathCall(trap uintptr, path string, a3, a4 uintptr) (uintptr, Errno) {
	at := simCurrentDir
	path += "\x00"
	n, _, err := simKernel(trap, uintptr(at), uintptr(unsafe.Pointer(unsafe.StringData(path))), a3, a4, 0, 0)
	return n, err
}

// simExists reports whether a file exists.
func simExists(path string) bool {
	_, err := simPathCall(SYS_FACCESSAT, path, 0, 0)
	return err == 0
}

// simKeep opens a regular file that is about to be unlinked, so that it can be restored. It returns
// -1 if there is no such file.
func simKeep(path string) int {
	var st Stat_t
	const noFollow = 0x100 // AT_SYMLINK_NOFOLLOW
	_, err := simPathCall(SYS_NEWFSTATAT, path, uintptr(unsafe.Pointer(&st)), noFollow)
	if err != 0 || st.Mode&S_IFMT != S_IFREG {
		return -1
	}
	fd, err := simPathCall(SYS_OPENAT, path, O_RDONLY|O_CLOEXEC, 0)
	if err != 0 {
		return -1
	}
	return int(fd)
}

// simChangeNames implements mkdirat, unlinkat and renameat. a3 is the call's third argument: the
// mode, the flags or the new directory, respectively. newName is nil except for a rename.
func simChangeNames(trap uintptr, dir int, name *byte, a3 uintptr, newName *byte, flags uintptr) (uintptr, Errno) {
	simHold(true)
	defer simHold(false)
	c := simNameChange{at: simNow(), call: trap, path: simAbsolute(dir, simString(name)), lost: -1}
	if trap == SYS_UNLINKAT && simExists(c.path) {
		defer simAfter(simBefore(simOpRemove, c.path))
	} else if newName != nil {
		c.new = simAbsolute(int(a3), simString(newName))
		defer simAfter(simBefore(simOpRename, c.new))
	}

	own := append([]byte(c.path), 0) // as a C string
	path, at := uintptr(unsafe.Pointer(&own[0])), simCurrentDir
	var n uintptr
	var err Errno
	switch trap {
	case SYS_MKDIRAT:
		n, _, err = simKernel(trap, uintptr(at), path, a3, 0, 0, 0)
	case SYS_UNLINKAT:
		c.dir = a3&simRemoveDir != 0
		if !c.dir {
			c.lost = simKeep(c.path)
		}
		n, _, err = simKernel(trap, uintptr(at), path, a3, 0, 0, 0)
	default: // a rename
		c.lost = simKeep(c.new)
		if fd := simKeep(c.path); fd >= 0 {
			if f := simRemember(fd); f != nil && c.lost >= 0 && len(f.changes) > 0 {
				c.replaced, c.upto = f, f.synced+len(f.changes)
			} else if f != nil {
				f.forget()
			}
			simKernel(SYS_CLOSE, uintptr(fd), 0, 0, 0, 0, 0)
		}
		target := append([]byte(c.new), 0)
		n, _, err = simKernel(simRenameat2, uintptr(at), path, uintptr(at),
			uintptr(unsafe.Pointer(&target[0])), flags, 0)
	}
	if err != 0 {
		c.written()
		return n, err
	}
	if c.lost >= 0 {
		simRemoved(c.lost)
	}
	simNames = append(simNames, c)

	// Commit the changes that are older than the commit interval, or too many.
	old := 0
	for old < len(simNames) && (simNames[old].at < c.at-simNamesWritten || len(simNames)-old > simNamesMax) {
		old++
	}
	simWriteNames(old)
	return n, 0
}

// simLink implements linkat and symlinkat. A power loss undoes a link like the creation of a file.
func simLink(trap, dir uintptr, old *byte, newDir int, name *byte, flags uintptr) (uintptr, Errno) {
	simHold(true)
	defer simHold(false)
	path := simAbsolute(newDir, simString(name))
	own := append([]byte(path), 0)
	from := uintptr(unsafe.Pointer(old))
	to := uintptr(unsafe.Pointer(&own[0]))
	cwd := simCurrentDir
	var err Errno
	if trap == SYS_LINKAT {
		_, _, err = simKernel(trap, dir, from, uintptr(cwd), to, flags, 0)
	} else {
		_, _, err = simKernel(trap, from, uintptr(cwd), to, 0, 0, 0)
	}
	if err == 0 {
		simNames = append(simNames, simNameChange{at: simNow(), call: SYS_OPENAT, path: path, lost: -1})
	}
	return 0, err
}

// simWriteNames marks the first n directory changes as durable.
func simWriteNames(n int) {
	if n <= 0 {
		return
	}
	for i := range simNames[:n] {
		simNames[i].written()
	}
	simNamesGone += n
	left := copy(simNames, simNames[n:])
	clear(simNames[left:])
	simNames = simNames[:left]
}

// written releases what was kept to undo c. If c replaced a file, the writes that preceded the
// rename become durable.
func (c *simNameChange) written() {
	if c.replaced != nil {
		c.replaced.drop(min(c.upto-c.replaced.synced, len(c.replaced.changes)))
	}
	if c.lost >= 0 {
		simKernel(SYS_CLOSE, uintptr(c.lost), 0, 0, 0, 0, 0)
	}
}

// simLoseNames selects a random suffix of the directory changes to lose. It returns their number
// and the time of the last journal commit.
func simLoseNames() (lost int, journal int64) {
	journal = simNow() - simNamesWritten
	for len(simNames) > 0 && simNames[0].at < simNow()-simNamesWritten {
		simWriteNames(1)
	}
	lost = int(simDraw() % uint64(len(simNames)+1))
	if kept := len(simNames) - lost; kept > 0 {
		journal = simNames[kept-1].at
		simWriteNames(kept)
	}
	return lost, journal
}

// undo reverts a directory change. File contents must already have been reverted.
func (c *simNameChange) undo() {
	switch {
	case c.call == SYS_OPENAT:
		simPathCall(SYS_UNLINKAT, c.path, 0, 0)
	case c.call == SYS_MKDIRAT:
		simPathCall(SYS_UNLINKAT, c.path, simRemoveDir, 0)
	case c.dir:
		simPathCall(SYS_MKDIRAT, c.path, 0o755, 0)
	case c.call == SYS_UNLINKAT:
		simRestoreFile(c.path, c.lost)
	default:
		at, from, to := simCurrentDir, append([]byte(c.new), 0), append([]byte(c.path), 0)
		old, new := uintptr(unsafe.Pointer(&from[0])), uintptr(unsafe.Pointer(&to[0]))
		simKernel(simRenameat2, uintptr(at), old, uintptr(at), new, 0, 0)
		simRestoreFile(c.new, c.lost)
	}
}

// simRestoreFile restores an unlinked file by copying it. It does nothing if fd is negative.
func simRestoreFile(path string, fd int) {
	var st Stat_t
	if fd < 0 {
		return
	}
	if _, _, err := simKernel(SYS_FSTAT, uintptr(fd), uintptr(unsafe.Pointer(&st)), 0, 0, 0, 0); err != 0 {
		return
	}
	out, err := simPathCall(SYS_OPENAT, path, O_CREAT|O_WRONLY|O_TRUNC|O_CLOEXEC, uintptr(st.Mode&0o777))
	if err != 0 {
		return
	}
	offset := int64(0)
	for offset < st.Size {
		at := uintptr(unsafe.Pointer(&offset))
		n, _, err := simKernel(SYS_SENDFILE, out, uintptr(fd), at, uintptr(st.Size-offset), 0, 0)
		if err != 0 || n == 0 {
			break
		}
	}
	simKernel(SYS_CLOSE, out, 0, 0, 0, 0, 0)
}
