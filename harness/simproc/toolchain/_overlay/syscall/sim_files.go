package syscall

import "unsafe"

// simDescriptor is what is known of a descriptor for a file that can be written.
type simDescriptor struct {
	file   *simFile
	flags  int
	offset int64 // where it is, or -1 if that has to be asked
	copied bool  // another descriptor moves with it
}

var (
	simDescriptors []simDescriptor // by descriptor, for files that can be written
	simFiles       [256]*simFile   // by inode, those with the same place by next
	simWritten     []*simFile      // with changes, in the order of their first

	simHosts string
)

// simOpen opens a file, unless it tells of the real machine.
func simOpen(folder int, path *byte, flags int, mode uintptr) (uintptr, Errno) {
	name := unsafe.String(path, simLength(path))
	switch {
	case simHidden(name):
		return 0, ENOENT
	case name == "/etc/hosts" && simHosts != "":
		own, _ := BytePtrFromString(simHosts)
		path = own
	case name == "/dev/urandom" || name == "/dev/random":
		fd, _, err := simKernel(SYS_OPENAT, uintptr(folder), uintptr(unsafe.Pointer(path)), uintptr(flags), mode, 0, 0)
		if err == 0 {
			(&simSocket{kind: simChanceDevice}).describe(int(fd))
		}
		return fd, err
	}
	if flags&(O_WRONLY|O_RDWR) == 0 {
		fd, _, err := simKernel(SYS_OPENAT, uintptr(folder), uintptr(unsafe.Pointer(path)), uintptr(flags), mode, 0, 0)
		return fd, err
	}
	created := ""
	if flags&O_CREAT != 0 {
		if created = simAbsolute(folder, name); simExists(created) {
			created = ""
		}
	}
	kept := uintptr(flags &^ O_TRUNC)
	fd, _, err := simKernel(SYS_OPENAT, uintptr(folder), uintptr(unsafe.Pointer(path)), kept, mode, 0, 0)
	if err != 0 {
		return 0, err
	}
	simHold(true)
	f := simRemember(int(fd))
	if created != "" {
		simNames = append(simNames, simNameChange{at: simNow(), call: SYS_OPENAT, path: created, lost: -1})
	}
	simHold(false)
	if f == nil {
		return fd, 0
	}
	if created != "" {
		f.names, f.modified = simNamesGone+len(simNames), simWallNow()
	}
	simGrowDescriptors(int(fd))
	f.uses++
	simDescriptors[fd] = simDescriptor{file: f, flags: flags}
	if flags&O_TRUNC != 0 && f.size > 0 {
		_, err = simTruncate(int(fd), 0)
	}
	return fd, err
}

// simKnown finds a file. A map would take memory as the numbers of inodes want, which are others in each run.
func simKnown(key [2]uint64) **simFile {
	at := &simFiles[key[1]%uint64(len(simFiles))]
	for *at != nil && (*at).key != key {
		at = &(*at).next
	}
	return at
}

var simStart = simWallNow()

// simDate replaces the real times of a file. One that this life has not written seems to be as old as the life.
func simDate(st *Stat_t) {
	at, key := simStart, [2]uint64{st.Dev, st.Ino}
	if f := *simKnown(key); f != nil && f.modified != 0 {
		at = f.modified
	}
	st.Mtim = Timespec{Sec: at / 1e9, Nsec: at % 1e9}
	st.Atim, st.Ctim = st.Mtim, st.Mtim
	st.Blocks = (st.Size + simPage - 1) / simPage * (simPage / 512) // the real kernel gives files room when it likes
}

// simStat describes a file, unless it tells of the real machine: the size of /proc/1/fd is how many files are open there.
func simStat(folder int, path *byte, st *Stat_t, flags uintptr) Errno {
	if simHidden(unsafe.String(path, simLength(path))) {
		return ENOENT
	}
	_, _, err := simKernel(SYS_NEWFSTATAT, uintptr(folder), uintptr(unsafe.Pointer(path)), uintptr(unsafe.Pointer(st)), flags, 0, 0)
	if err == 0 {
		simDate(st)
	}
	return err
}

func simGrowDescriptors(fd int) {
	for len(simDescriptors) <= fd {
		simDescriptors = append(simDescriptors, simDescriptor{})
	}
}

func simCopyDescriptor(from, to int) {
	if d := simDescribed(from); d.file != nil {
		simHold(true)
		simForget(to)
		simGrowDescriptors(to)
		d = simDescribed(from)
		d.copied = true
		d.file.uses++
		simDescriptors[to] = *d
		simHold(false)
	}
}

// simHidden says whether a file tells of the real machine.
func simHidden(name string) bool {
	in := func(folder string) bool { return len(name) > len(folder) && name[:len(folder)] == folder }
	return in("/proc/") && !in("/proc/self/fd/") || in("/sys/") ||
		name == "/etc/resolv.conf" || name == "/etc/nsswitch.conf"
}

func simLength(p *byte) (n int) {
	for *(*byte)(unsafe.Add(unsafe.Pointer(p), n)) != 0 {
		n++
	}
	return n
}

// simRemember finds the file of a descriptor, or nil if it is no regular one.
func simRemember(fd int) *simFile {
	var st Stat_t
	_, _, err := simKernel(SYS_FSTAT, uintptr(fd), uintptr(unsafe.Pointer(&st)), 0, 0, 0, 0)
	if err != 0 || st.Mode&S_IFMT != S_IFREG {
		return nil
	}
	known := simKnown([2]uint64{st.Dev, st.Ino})
	f := *known
	if f == nil || f.fd < 0 {
		own, err := BytePtrFromString("/proc/self/fd/" + simItoa(fd))
		if err != nil {
			return nil
		}
		at := simCurrentFolder
		copied, _, failed := simKernel(SYS_OPENAT, uintptr(at), uintptr(unsafe.Pointer(own)), O_RDWR|O_CLOEXEC, 0, 0, 0)
		if failed != 0 {
			return nil
		}
		if f == nil {
			f = &simFile{key: [2]uint64{st.Dev, st.Ino}}
			*known = f
		}
		f.fd, f.size = int(copied), st.Size
		f.blank = f.findBlank()
	}
	return f
}

// simForget is called when a descriptor is closed.
func simForget(fd int) {
	if fd >= len(simDescriptors) || simDescriptors[fd].file == nil {
		return
	}
	f := simDescriptors[fd].file
	simDescriptors[fd] = simDescriptor{}
	f.uses--
	f.forget()
}

// forget lets go of a file that has nothing to lose.
func (f *simFile) forget() {
	if len(f.changes) > 0 || len(f.lost) > 0 {
		return
	}
	for i := 0; f.listed; i++ {
		if simWritten[i] == f {
			simWritten, f.listed = append(simWritten[:i], simWritten[i+1:]...), false
		}
	}
	if f.uses > 0 {
		return
	}
	fd := f.fd
	f.fd, f.changes, f.lost = -1, nil, nil
	simRemoved(fd)
	simKernel(SYS_CLOSE, uintptr(fd), 0, 0, 0, 0, 0)
}

// simRemoved forgets when a file was written that has no name any more, before another one gets its inode.
func simRemoved(fd int) {
	var st Stat_t
	if _, _, err := simKernel(SYS_FSTAT, uintptr(fd), uintptr(unsafe.Pointer(&st)), 0, 0, 0, 0); err != 0 || st.Nlink > 0 {
		return
	}
	if known := simKnown([2]uint64{st.Dev, st.Ino}); *known != nil && (*known).fd < 0 {
		*known = (*known).next
	}
}

// simDescribed returns what is known of a descriptor. Without a file that is nothing.
func simDescribed(fd int) *simDescriptor {
	if uint(fd) < uint(len(simDescriptors)) {
		return &simDescriptors[fd]
	}
	return &simNoDescriptor
}

var simNoDescriptor simDescriptor

// simMoved is called when a descriptor was used in a way that changes its offset.
func simMoved(fd int) {
	if d := simDescribed(fd); d.file != nil {
		d.offset = -1
	}
}
