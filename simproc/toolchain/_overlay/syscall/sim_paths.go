package syscall

import "unsafe"

// simCString returns a path as a C string.
func simCString(path string) *byte { return &append([]byte(path), 0)[0] }

// simPathOf returns the virtual path of an open file or directory, or "" if the kernel knows none.
func simPathOf(fd int) string {
	if fd == simCurrentDir {
		return simVirtualTarget("/proc/self/cwd")
	}
	return simVirtualTarget(simDescriptorPath(fd))
}

// simDescriptorPath returns the link in /proc through which an open file can be reached.
func simDescriptorPath(fd int) string { return simMountsDir + "/" + simItoa(fd) }

// simReadLink returns the target of a symbolic link, or "".
func simReadLink(path string) string {
	var target [simPathMax]byte
	return string(target[:simReadLinkTo(&target, path)])
}

// simReadLinkTo stores the target of a symbolic link, and returns its size or 0.
func simReadLinkTo(target *[simPathMax]byte, path string) int {
	link := simCString(path)
	n, _, err := simKernel(simLegacyReadlink, uintptr(unsafe.Pointer(link)), uintptr(unsafe.Pointer(target)),
		simPathMax, 0, 0, 0)
	if err != 0 {
		return 0
	}
	return int(n)
}

// simOnlyPath is O_PATH.
const simOnlyPath = 0x200000

// simBaseStart returns the index of the last element of a path.
func simBaseStart(path string) int {
	base := len(path)
	for base > 0 && path[base-1] != '/' {
		base--
	}
	return base
}

// simResolve returns the absolute path of a name that is relative to dir, or "" if its parent does
// not exist. Symbolic links are resolved, except for the last element, so that the path stays valid
// if the operation moves a link through which the name leads.
func simResolve(dir int, p *byte) string {
	name := unsafe.String(p, simLength(p))
	for len(name) > 1 && name[len(name)-1] == '/' {
		name = name[:len(name)-1]
	}
	base := simBaseStart(name)
	if base > 0 {
		parent := simCString(name[:base])
		fd, _, err := simKernel(SYS_OPENAT, uintptr(dir), uintptr(unsafe.Pointer(parent)), simOnlyPath, 0, 0, 0)
		if err != 0 {
			return ""
		}
		defer simKernel(SYS_CLOSE, fd, 0, 0, 0, 0, 0)
		dir = int(fd)
	}
	if parent := simPathOf(dir); parent != "" {
		return parent + "/" + name[base:]
	}
	return ""
}

// simPathCall makes a real system call whose first argument is a path. a2 and a3 must not be
// pointers, because the stack may move before the call.
func simPathCall(trap uintptr, path string, a2, a3 uintptr) (uintptr, Errno) {
	p := simCString(path)
	n, _, err := simKernel(trap, uintptr(unsafe.Pointer(p)), a2, a3, 0, 0, 0)
	return n, err
}

// simOpenPrivately opens a file with the given mode for the simulated disk. It overrides the permissions
// if it can, because the disk must behave the same for root and for other users.
func simOpenPrivately(path string, flags uintptr, mode uint32) (uintptr, Errno) {
	p := simCString(path)
	fd, _, err := simKernel(simLegacyOpen, uintptr(unsafe.Pointer(p)), flags|O_CLOEXEC, 0, 0, 0, 0)
	if err == EACCES {
		permissions := uintptr(mode & simPermissions)
		simKernel(simLegacyChmod, uintptr(unsafe.Pointer(p)), permissions|S_IRUSR|S_IWUSR, 0, 0, 0, 0)
		fd, _, err = simKernel(simLegacyOpen, uintptr(unsafe.Pointer(p)), flags|O_CLOEXEC, 0, 0, 0, 0)
		simKernel(simLegacyChmod, uintptr(unsafe.Pointer(p)), permissions, 0, 0, 0, 0)
	}
	return fd, err
}

// simExists reports whether a file exists. It follows symbolic links.
func simExists(path string) bool {
	_, err := simPathCall(simLegacyAccess, path, 0, 0)
	return err == 0
}

// simLstat returns the real status of a name. Its mode is 0 if the name does not exist.
func simLstat(path string) (st Stat_t) {
	p := simCString(path)
	simKernel(simLegacyLstat, uintptr(unsafe.Pointer(p)), uintptr(unsafe.Pointer(&st)), 0, 0, 0, 0)
	return st
}

// simEntry holds what is needed to restore a directory entry after its removal.
type simEntry struct {
	// mode holds the type and the permissions, or is 0 if there was no entry.
	mode uint32
	key  [2]uint64 // device and inode
	// fd keeps the content of a regular file, and is -1 for other entries.
	fd int
	// target is the target of a symbolic link.
	target string
}

// simNoEntry is the entry of a name that does not exist.
var simNoEntry = simEntry{fd: -1}

// simKeepEntry returns the entry of a name that is about to be removed or replaced.
func simKeepEntry(path string) simEntry {
	st := simLstat(path)
	e := simEntry{mode: st.Mode, key: [2]uint64{st.Dev, st.Ino}, fd: -1}
	switch st.Mode & S_IFMT {
	case S_IFREG:
		if fd, err := simOpenPrivately(path, O_RDONLY, st.Mode); err == 0 {
			e.fd = int(fd)
		}
	case S_IFLNK:
		e.target = simReadLink(path)
	}
	return e
}

// canRestore reports whether restore is possible. It is not for an unreadable or a special file.
func (e *simEntry) canRestore() bool {
	return e.mode == 0 || e.mode&S_IFMT == S_IFDIR || e.fd >= 0 || e.target != ""
}

// release closes the entry's descriptor.
func (e *simEntry) release() {
	if e.fd >= 0 {
		simKernel(SYS_CLOSE, uintptr(e.fd), 0, 0, 0, 0, 0)
	}
}

// simPermissions is the part of a mode that chmod sets.
const simPermissions = 0o7777

// restore recreates the entry under a name that does not exist.
func (e *simEntry) restore(path string) (err Errno) {
	switch e.mode & S_IFMT {
	case S_IFDIR:
		// The mode is set separately, because mkdir applies the umask.
		if _, err = simPathCall(simLegacyMkdir, path, 0o700, 0); err == 0 {
			_, err = simPathCall(simLegacyChmod, path, uintptr(e.mode&simPermissions), 0)
		}
	case S_IFLNK:
		target, name := simCString(e.target), simCString(path)
		_, _, err = simKernel(simLegacySymlink, uintptr(unsafe.Pointer(target)), uintptr(unsafe.Pointer(name)), 0, 0, 0, 0)
	case S_IFREG:
		const follow = 0x400 // AT_SYMLINK_FOLLOW
		cwd := simCurrentDir
		file, name := simCString(simDescriptorPath(e.fd)), simCString(path)
		_, _, err = simKernel(SYS_LINKAT, uintptr(cwd), uintptr(unsafe.Pointer(file)),
			uintptr(cwd), uintptr(unsafe.Pointer(name)), follow, 0)
		if err != 0 { // Linux cannot link a file that has no name left
			err = e.copyTo(path)
		}
	}
	return err
}

// copyTo restores an unlinked file as a copy. Its other removed names will be links to the copy.
func (e *simEntry) copyTo(path string) Errno {
	var st Stat_t
	simKernel(SYS_FSTAT, uintptr(e.fd), uintptr(unsafe.Pointer(&st)), 0, 0, 0, 0)
	out, err := simPathCall(simLegacyOpen, path, O_CREAT|O_EXCL|O_RDWR|O_CLOEXEC, 0o600)
	if err != 0 {
		return err
	}
	simEachPiece(e.fd, 0, st.Size, func(p simPiece) { p.writeTo(int(out)) })
	for i := range simNames {
		if other := &simNames[i].old; other.fd >= 0 && other.key == e.key {
			other.fd = int(out)
		}
	}
	if _, _, err = simKernel(SYS_FTRUNCATE, out, uintptr(st.Size), 0, 0, 0, 0); err == 0 {
		_, _, err = simKernel(SYS_FCHMOD, out, uintptr(st.Mode&simPermissions), 0, 0, 0, 0)
	}
	return err
}
