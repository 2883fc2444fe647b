package syscall

// A program can modify a mapped file without a system call. The content is therefore saved when the
// file is mapped, at each sync, and at each writeback interval.

// simMapping is a shared, writable mapping of a tracked file. It counts as a use of the file.
type simMapping struct {
	address uintptr
	size    uintptr
	// offset is the position in the file at which the mapping starts.
	offset int64
	file   *simFile
}

var (
	simMappings []simMapping
	// simMappedSeen is when all mappings were last saved.
	simMappedSeen int64
)

// simMap implements mmap and tracks shared, writable file mappings.
func simMap(address, size, protection, flags uintptr, fd int, offset int64) (uintptr, Errno) {
	at, _, err := simKernel(SYS_MMAP, address, size, protection, flags, uintptr(fd), uintptr(offset))
	written := protection&PROT_WRITE != 0 && flags&MAP_SHARED != 0
	if f := simDescribed(fd).file; f != nil && written && err == 0 {
		simHold(true)
		f.uses++
		simMappings = append(simMappings, simMapping{address: at, size: size, offset: offset, file: f})
		f.rememberMapped()
		simHold(false)
	}
	return at, err
}

// simMappingAt returns the index of the mapping that contains an address, or -1.
func simMappingAt(address uintptr) int {
	for i := range simMappings {
		// The unsigned difference wraps around for an address below the mapping.
		if address-simMappings[i].address < simMappings[i].size {
			return i
		}
	}
	return -1
}

// simUnmap implements munmap. A mapping stays tracked if only a part of it is unmapped.
func simUnmap(address, size uintptr) (uintptr, Errno) {
	simHold(true)
	defer simHold(false)
	if i := simMappingAt(address); i >= 0 && size >= simMappings[i].size {
		f := simMappings[i].file
		simMappings = append(simMappings[:i], simMappings[i+1:]...)
		f.uses--
		f.forget()
	}
	n, _, err := simKernel(SYS_MUNMAP, address, size, 0, 0, 0, 0)
	return n, err
}

// simRemap implements mremap, and saves the content of the new range.
func simRemap(address, oldSize, size, flags, to uintptr) (uintptr, Errno) {
	at, _, err := simKernel(SYS_MREMAP, address, oldSize, size, flags, to, 0)
	if i := simMappingAt(address); i >= 0 && err == 0 {
		m := &simMappings[i]
		m.address = at
		m.size = size
		simHold(true)
		m.file.rememberMapped()
		simHold(false)
	}
	return at, err
}

// simSyncMapped implements msync. With MS_SYNC it syncs the data of the whole file, and not only
// the given range.
func simSyncMapped(address, size, flags uintptr) (uintptr, Errno) {
	if i := simMappingAt(address); i >= 0 && flags&MS_SYNC != 0 {
		return 0, simMappings[i].file.sync(true)
	}
	n, _, err := simKernel(SYS_MSYNC, address, size, flags, 0, 0, 0)
	return n, err
}

// simWatchMapped periodically saves the mapped files. It is called between turns.
func simWatchMapped() {
	if len(simMappings) == 0 || simNow()-simMappedSeen < simNamesWritten {
		return
	}
	simMappedSeen = simNow()
	simHold(true)
	defer simHold(false)
	for i := range simMappings {
		simMappings[i].file.rememberMapped()
	}
}

// rememberMapped saves the mapped ranges of a file as if they were about to be written.
func (f *simFile) rememberMapped() {
	seen := false
	for i := range simMappings {
		m := &simMappings[i]
		if m.file != f || m.offset >= f.size {
			continue
		}
		// Stores through the mapping may have filled a part that was blank.
		if !seen {
			f.blank = f.findBlank()
			seen = true
		}
		f.remember(m.offset, min(int64(m.size), f.size-m.offset), f.size)
	}
}
