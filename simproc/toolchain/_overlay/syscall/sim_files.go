package syscall

import "unsafe"

// simDescriptor is the state of a descriptor for a writable file.
type simDescriptor struct {
	// file is nil if the descriptor is not tracked.
	file *simFile
	// flags are the flags with which the file was opened.
	flags  int
	offset int64 // file offset, or -1 if unknown
	copied bool  // the offset is shared with a duplicate
	// isOutside is set for a file outside the disk, which is not tracked.
	isOutside bool
}

var (
	simDescriptors []simDescriptor // by descriptor; writable files only
	simFiles       [256]*simFile   // hash table by inode, chained through next
	simWritten     []*simFile      // files with changes, in order of their first change

	// simHosts is the path of the file that replaces /etc/hosts, or "".
	simHosts string
)

// simOpen opens a file, unless it would reveal the real machine. It tracks the regular files on the
// disk that are opened for writing, and records the creation of a file as a directory change. The random devices
// return bytes from the seed.
func simOpen(dir int, path *byte, flags int, mode uintptr) (uintptr, Errno) {
	name := unsafe.String(path, simLength(path))
	switch {
	case simHidden(name):
		return 0, ENOENT
	case simDisk.faults&simOpensFail != 0 && !simIsOutput(name) && !simLeadsOutside(dir, path):
		simCountAffected()
		return 0, EMFILE
	case simLeadsToMount(name):
		flags &^= O_NOFOLLOW
	case name == "/etc/hosts" && simHosts != "":
		own, _ := BytePtrFromString(simHosts)
		path = own
	case name == "/dev/urandom" || name == "/dev/random":
		fd, _, err := simKernel(SYS_OPENAT, uintptr(dir), uintptr(unsafe.Pointer(path)), uintptr(flags), mode, 0, 0)
		if err == 0 {
			(&simSocket{kind: simRandomDevice}).describe(int(fd))
		}
		return fd, err
	}
	if err := simFailOpen(dir, path); err != 0 {
		return 0, err
	}
	if flags&(O_WRONLY|O_RDWR|O_CREAT) == 0 || simIsOutput(name) || simLeadsOutside(dir, path) {
		fd, _, err := simKernel(SYS_OPENAT, uintptr(dir), uintptr(unsafe.Pointer(path)), uintptr(flags), mode, 0, 0)
		if err == 0 && !simIsOutput(name) {
			simNoteUntracked(int(fd), flags)
		}
		return fd, err
	}
	return simOpenToChange(dir, path, flags, mode)
}

// simOutputSuffix must equal simproc.OutputSuffix.
const simOutputSuffix = ".ordeal-output"

// simIsOutput reports whether a file holds output for the harness, and is thus not on the disk.
func simIsOutput(name string) bool {
	start := len(name) - len(simOutputSuffix)
	return start >= 0 && name[start:] == simOutputSuffix
}

// simOpenToChange is simOpen for flags that can write or create a file.
func simOpenToChange(dir int, path *byte, flags int, mode uintptr) (uintptr, Errno) {
	simBeforeFileChange()
	simHold(true)
	defer simHold(false)
	creates := false
	if flags&O_CREAT != 0 {
		_, _, err := simKernel(SYS_FACCESSAT, uintptr(dir), uintptr(unsafe.Pointer(path)), 0, 0, 0, 0)
		if creates = err == ENOENT; creates {
			simSpend(simNameCost)
			resolved := simResolve(dir, path)
			if err := simFail(simOpCreate, resolved); err != 0 {
				return 0, err
			}
			defer simAfter(simBefore(simOpCreate, resolved))
		}
	}
	// The kernel must not truncate the file before its content is saved, so simTruncate does it
	// below. Syncs are simulated, so a write need not wait for the real disk.
	kept := uintptr(flags &^ (O_TRUNC | O_SYNC))
	if simStandalone {
		kept &^= O_DIRECT
	}
	opened, _, err := simKernel(SYS_OPENAT, uintptr(dir), uintptr(unsafe.Pointer(path)), kept, mode, 0, 0)
	if err != 0 {
		return 0, err
	}
	fd := int(opened)
	if creates {
		// The name may be a symbolic link, whose target has been created.
		simRecordName(simNameChange{kind: simCreation, path: simPathOf(fd), old: simNoEntry})
	}
	f := simRemember(fd)
	if f == nil {
		return opened, 0
	}
	if creates {
		f.names, f.modified = simNamesGone+len(simNames), simWallNow()
	}
	if flags&(O_WRONLY|O_RDWR) == 0 {
		f.forget()
		return opened, 0
	}
	simGrowDescriptors(fd)
	f.uses++
	simDescriptors[fd] = simDescriptor{file: f, flags: flags}
	if flags&O_TRUNC != 0 && f.size > 0 {
		if _, err := simTruncate(fd, 0); err != 0 {
			simClose(fd)
			return 0, err
		}
	}
	return opened, 0
}

// simKnown looks up a file. It avoids a map, whose allocations would depend on inode numbers, which
// differ between runs. It returns the link that points to the file, or the nil link at which the
// file belongs.
func simKnown(key [2]uint64) **simFile {
	at := &simFiles[key[1]%uint64(len(simFiles))]
	for *at != nil && (*at).key != key {
		at = &(*at).next
	}
	return at
}

// simStart is the simulated wall time at which this incarnation started.
var simStart = simWallNow()

// simDate replaces the real timestamps of a file, and the sizes that depend on the real file system. A
// file that this incarnation has not written gets the incarnation's start time.
func simDate(st *Stat_t) {
	at := simStart
	key := [2]uint64{st.Dev, st.Ino}
	if f := *simKnown(key); f != nil && f.modified != 0 {
		at = f.modified
	}
	st.Mtim = Timespec{Sec: at / 1e9, Nsec: at % 1e9}
	st.Atim = st.Mtim
	st.Ctim = st.Mtim
	st.Blksize = simPage
	if st.Mode&S_IFMT == S_IFDIR {
		st.Size = simPage
	}
	// The real allocation is not deterministic, so report whole pages, in blocks of 512 bytes.
	st.Blocks = (st.Size + simPage - 1) / simPage * (simPage / 512)
}

// simStat returns a file's status, unless it would reveal the real machine. For example, the size
// of /proc/1/fd is the number of open files.
func simStat(dir int, path *byte, st *Stat_t, flags uintptr) Errno {
	if name := unsafe.String(path, simLength(path)); simLeadsToMount(name) {
		flags &^= _AT_SYMLINK_NOFOLLOW
	} else if simHidden(name) {
		return ENOENT
	}
	_, _, err := simKernel(simFstatat, uintptr(dir), uintptr(unsafe.Pointer(path)),
		uintptr(unsafe.Pointer(st)), flags, 0, 0)
	if err == 0 {
		simDate(st)
	}
	return err
}

// simGrowDescriptors makes fd a valid index of simDescriptors. It may move the slice, which
// invalidates the results of simDescribed.
func simGrowDescriptors(fd int) {
	for len(simDescriptors) <= fd {
		simDescriptors = append(simDescriptors, simDescriptor{})
	}
}

// simCopyDescriptor records that to is now a duplicate of from, if from is tracked.
func simCopyDescriptor(from, to int) {
	if d := simDescribed(from); d.file != nil || d.isOutside {
		simHold(true)
		simForget(to)
		simGrowDescriptors(to)
		d = simDescribed(from) // the slice may have moved
		d.copied = true
		if !d.isOutside {
			d.file.uses++
		}
		simDescriptors[to] = *d
		simHold(false)
	}
}

// simHidden reports whether a file would reveal the real machine.
func simHidden(name string) bool {
	in := func(dir string) bool { return len(name) > len(dir) && name[:len(dir)] == dir }
	return (in("/proc/") && !in(simMountsDir+"/")) || in("/sys/") ||
		name == "/etc/resolv.conf" || name == "/etc/nsswitch.conf"
}

// simLength returns the length of a C string.
func simLength(p *byte) (n int) {
	for *(*byte)(unsafe.Add(unsafe.Pointer(p), n)) != 0 {
		n++
	}
	return n
}

// simRemember returns the tracked file of a descriptor, or nil if it is not a regular file on the
// disk. It starts tracking the file if necessary. The private descriptor is a new one for reading and
// writing, so that it has its own position and outlives those of the program.
func simRemember(fd int) *simFile {
	var st Stat_t
	_, _, err := simKernel(SYS_FSTAT, uintptr(fd), uintptr(unsafe.Pointer(&st)), 0, 0, 0, 0)
	if err != 0 || st.Mode&S_IFMT != S_IFREG || simIsOpenOutside(fd) {
		return nil
	}
	known := simKnown([2]uint64{st.Dev, st.Ino})
	f := *known
	if f == nil || f.fd < 0 {
		copied, err := simOpenPrivately(simDescriptorPath(fd), O_RDWR, st.Mode)
		if err != 0 {
			return nil
		}
		if f == nil {
			f = &simFile{key: [2]uint64{st.Dev, st.Ino}}
			*known = f
			if st.Nlink == 0 {
				// simRemoved has dropped the number of the file's creation, which its sync must commit.
				// The latest number is an upper bound, which may also commit later changes of directories.
				f.names = simNamesGone + len(simNames)
			}
		}
		f.fd = int(copied)
		f.size = st.Size
	}
	f.path = simPathOf(fd)
	return f
}

// simForget is called when a descriptor is closed.
func simForget(fd int) {
	simForgetListing(fd)
	if simDescribed(fd).isOutside {
		simDescriptors[fd] = simDescriptor{}
	}
	if simDescribed(fd).file == nil {
		return
	}
	f := simDescriptors[fd].file
	simDescriptors[fd] = simDescriptor{}
	f.uses--
	f.forget()
}

// forget stops tracking a file that has no unsynced changes. It closes the private descriptor once
// the file is not in use. The entry in simFiles stays, because simDate needs its modification time.
func (f *simFile) forget() {
	if len(f.changes) > 0 || len(f.lost) > 0 {
		return
	}
	for i := 0; f.listed; i++ {
		if simWritten[i] == f {
			simWritten = append(simWritten[:i], simWritten[i+1:]...)
			f.listed = false
		}
	}
	if f.uses > 0 {
		return
	}
	fd := f.fd
	f.fd = -1
	f.changes = nil
	f.lost = nil
	simRemoved(fd)
	simKernel(SYS_CLOSE, uintptr(fd), 0, 0, 0, 0, 0)
}

// simRemoved drops the modification time of an unlinked file before its inode is reused.
func simRemoved(fd int) {
	var st Stat_t
	_, _, err := simKernel(SYS_FSTAT, uintptr(fd), uintptr(unsafe.Pointer(&st)), 0, 0, 0, 0)
	if err != 0 || st.Nlink > 0 {
		return
	}
	if known := simKnown([2]uint64{st.Dev, st.Ino}); *known != nil && (*known).fd < 0 {
		*known = (*known).next
	}
}

// simDescribed returns the state of a descriptor. The state is empty if the descriptor is not
// tracked.
func simDescribed(fd int) *simDescriptor {
	if uint(fd) < uint(len(simDescriptors)) {
		return &simDescriptors[fd]
	}
	return &simNoDescriptor
}

// simNoDescriptor is the state of all untracked descriptors. It must not be modified.
var simNoDescriptor simDescriptor

// simMoved invalidates a descriptor's cached offset.
func simMoved(fd int) {
	simForgetListing(fd)
	if d := simDescribed(fd); d.file != nil {
		d.offset = -1
	}
}
