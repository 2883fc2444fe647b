package syscall

import "unsafe"

// A program can modify a mapped file without a system call. Like a kernel, the model therefore
// write-protects the clean pages. The first store to a page raises a signal, whose handler saves
// the page and lifts the protection. The saved pages later become ordinary changes of the file.
//
// A store that is not seen counts as written back early, which is always a valid outcome.

// simMapping is a shared mapping of a tracked file. It counts as a use of the file.
type simMapping struct {
	address uintptr
	// size is a multiple of simMemoryPage.
	size uintptr
	// offset is the position in the file at which the mapping starts.
	offset int64
	file   *simFile
	// protection is the protection that the program has requested.
	protection uintptr
	// dirty holds the first dirtyCount pages that were modified since the last collectStores. It is
	// outside the heap, because a signal handler cannot allocate. It is nil if stores are not seen.
	dirty      *[simDirtyMax]simDirtyPage
	dirtyCount int
	// overflowed is set if all pages are writable, because too many were modified.
	overflowed bool
}

// simDirtyPage is a page of a mapping as it was before a store.
type simDirtyPage struct {
	// at is the time of the store.
	at int64
	// offset is the position of the page in the mapping.
	offset uintptr
	old    [simPage]byte
}

const (
	// simDirtyMax bounds the saved pages of a mapping. Each may split the mapping in the kernel,
	// which allows a process 65530 parts by default.
	simDirtyMax = 1 << 14
	// simDirtyKept is the number of saved pages above which their memory is released after use.
	simDirtyKept = 64
)

var (
	simMappings []simMapping
	// simMappedSeen is when the stores to all mappings were last collected.
	simMappedSeen int64
)

// simMap implements mmap and tracks shared file mappings.
func simMap(address, size, protection, flags uintptr, fd int, offset int64) (uintptr, Errno) {
	simHold(true)
	defer simHold(false)
	if flags&MAP_FIXED != 0 {
		simReleaseRange(address, size, true /* unmaps */)
	}
	at, _, err := simKernel(SYS_MMAP, address, size, protection, flags, uintptr(fd), uintptr(offset))
	f := simDescribed(fd).file
	if f == nil || flags&MAP_SHARED == 0 || flags&MAP_ANONYMOUS != 0 || err != 0 {
		return at, err
	}
	m := simMapping{address: at, size: simWholePages(size), offset: offset, file: f}
	m.watch(protection)
	f.uses++
	simMappings = append(simMappings, m)
	return at, 0
}

// watch begins to see the stores to a mapping, which has just received the given protection.
func (m *simMapping) watch(protection uintptr) {
	m.protection = protection
	if protection&PROT_WRITE == 0 {
		return
	}
	buffer, _, err := simKernel(SYS_MMAP, 0, unsafe.Sizeof(*m.dirty), PROT_READ|PROT_WRITE,
		MAP_PRIVATE|MAP_ANONYMOUS|MAP_NORESERVE, ^uintptr(0), 0)
	simMust("allocate memory", err)
	simKernel(SYS_MADVISE, buffer, unsafe.Sizeof(*m.dirty), MADV_NOHUGEPAGE, 0, 0, 0)
	m.dirty = (*[simDirtyMax]simDirtyPage)(unsafe.Pointer(buffer))
	m.protect(0, m.size)
}

// simWholePages rounds a size up to a multiple of simMemoryPage.
func simWholePages(size uintptr) uintptr {
	return (size + simMemoryPage - 1) / simMemoryPage * simMemoryPage
}

// simMappingAt returns the latest mapping that contains an address, or nil.
func simMappingAt(address uintptr) *simMapping {
	for i := len(simMappings) - 1; i >= 0; i-- {
		// The unsigned difference wraps around for an address below the mapping.
		if m := &simMappings[i]; address-m.address < m.size {
			return m
		}
	}
	return nil
}

// protect makes a part of the mapping read-only.
func (m *simMapping) protect(offset, size uintptr) {
	_, _, err := simKernel(SYS_MPROTECT, m.address+offset, size, m.protection&^PROT_WRITE|PROT_READ, 0, 0, 0)
	simMust("protect a mapping", err)
}

// unprotect gives a part of the mapping the protection that the program has requested.
func (m *simMapping) unprotect(offset, size uintptr) (ok bool) {
	_, _, err := simKernel(SYS_MPROTECT, m.address+offset, size, m.protection, 0, 0, 0)
	return err == 0
}

// simStore saves the page that a store to an address is about to modify, and makes it writable. It
// returns false if the model has not protected the page. It runs in the signal handler, so it must
// neither allocate nor store pointers.
func simStore(address uintptr) bool {
	m := simMappingAt(address)
	if m == nil || m.dirty == nil || m.overflowed {
		return false
	}
	// A page of memory may span several pages of the disk. Further stores to any of them raise no signal.
	start := (address - m.address) / simMemoryPage * simMemoryPage
	if m.dirtyCount+int(simMemoryPage/simPage) > simDirtyMax || !m.unprotect(start, simMemoryPage) {
		m.overflowed = true
		return m.unprotect(0, m.size)
	}
	for offset := start; offset < start+simMemoryPage; offset += simPage {
		page := &m.dirty[m.dirtyCount]
		// The mapping itself cannot be read beyond the end of the file.
		n, _, err := simKernel(SYS_PREAD64, uintptr(m.file.fd), uintptr(unsafe.Pointer(&page.old)), simPage,
			uintptr(m.offset)+offset, 0, 0)
		if err != 0 {
			break
		}
		clear(page.old[n:])
		page.at = simNow()
		page.offset = offset
		m.dirtyCount++
	}
	return true
}

// simPrepareBuffer must be called before the kernel writes to a buffer of the program. If the
// buffer is in a protected page, the kernel would fail instead of raising a signal.
func simPrepareBuffer(p unsafe.Pointer, n int) {
	if len(simMappings) == 0 || n <= 0 {
		return
	}
	start := uintptr(p)
	for at := start / simMemoryPage * simMemoryPage; at < start+uintptr(n); at += simMemoryPage {
		if protected := simStore(at); !protected {
			return
		}
	}
}

// simPread implements pread64.
func simPread(fd int, p unsafe.Pointer, n int, offset int64) (uintptr, Errno) {
	if err := simFailDescriptor(simOpRead, fd); err != 0 {
		return 0, err
	}
	simPrepareBuffer(p, n)
	got, _, err := simKernel(SYS_PREAD64, uintptr(fd), uintptr(p), uintptr(n), uintptr(offset), 0, 0)
	return got, err
}

// simPreadVector implements preadv and preadv2, which trap distinguishes.
func simPreadVector(trap uintptr, fd int, p *Iovec, parts int, offset, flags uintptr) (uintptr, Errno) {
	if err := simFailDescriptor(simOpRead, fd); err != 0 {
		return 0, err
	}
	for _, part := range unsafe.Slice(p, parts) {
		simPrepareBuffer(unsafe.Pointer(part.Base), int(part.Len))
	}
	simMoved(fd) // preadv2 can use the descriptor's position
	got, _, err := simKernel(trap, uintptr(fd), uintptr(unsafe.Pointer(p)), uintptr(parts), offset, 0, flags)
	return got, err
}

// collectStores turns the saved pages into changes of the file, and protects the pages again. The
// caller must have called simHold.
func (m *simMapping) collectStores() {
	f := m.file
	if m.overflowed {
		m.protect(0, m.size)
	}
	for i := range m.dirtyCount {
		page := &m.dirty[i]
		if !m.overflowed && page.offset%simMemoryPage == 0 {
			m.protect(page.offset, simMemoryPage)
		}
		offset := m.offset + int64(page.offset)
		if offset >= f.size {
			continue
		}
		c := simChange{at: page.at, offset: offset, end: min(offset+simPage, f.size), size: -1}
		if old := simTrimZeros(page.old[:]); len(old) > 0 {
			c.old = []simPiece{simPiece{offset: offset, data: old}.clone()}
		}
		f.modified = simWallNow()
		f.append(c)
	}
	if m.dirtyCount > simDirtyKept {
		simKernel(SYS_MADVISE, uintptr(unsafe.Pointer(m.dirty)), unsafe.Sizeof(*m.dirty), MADV_DONTNEED, 0, 0, 0)
	}
	m.dirtyCount = 0
	m.overflowed = false
}

// collectStores brings the changes of a file up to date with the stores to its mappings. The caller
// must have called simHold.
func (f *simFile) collectStores() {
	for i := range simMappings {
		if m := &simMappings[i]; m.file == f {
			m.collectStores()
		}
	}
}

// simCollectStores collects the stores to all mappings.
func simCollectStores() {
	simHold(true)
	defer simHold(false)
	for i := range simMappings {
		simMappings[i].collectStores()
	}
}

// simWatchMapped periodically collects the stores, so that they age like other writes. It is called
// between turns.
func simWatchMapped() {
	if len(simMappings) > 0 && simNow()-simMappedSeen >= simNamesWritten {
		simMappedSeen = simNow()
		simCollectStores()
	}
}

// simSplitMapping divides the mapping that contains an address, so that one part begins there. A call
// that concerns a range then concerns only whole mappings. The caller must have called simHold.
func simSplitMapping(address uintptr) {
	m := simMappingAt(address)
	if m == nil || m.address == address || address%simMemoryPage != 0 {
		return
	}
	m.collectStores()
	lower := address - m.address
	upper := simMapping{address: address, size: m.size - lower, offset: m.offset + int64(lower), file: m.file}
	m.size = lower
	upper.watch(m.protection)
	m.file.uses++
	simMappings = append(simMappings, upper)
}

// simReleaseRange must be called before the program unmaps a range or changes its protection. The
// range no longer sees stores until its mappings are watched again. The caller must have called simHold.
func simReleaseRange(address, size uintptr, unmaps bool) {
	end := address + simWholePages(size)
	simSplitMapping(address)
	simSplitMapping(end)
	for i := len(simMappings) - 1; i >= 0; i-- {
		m := &simMappings[i]
		if m.address >= end || m.address+m.size <= address {
			continue
		}
		if m.dirty != nil {
			m.collectStores()
			m.unprotect(0, m.size)
			simKernel(SYS_MUNMAP, uintptr(unsafe.Pointer(m.dirty)), unsafe.Sizeof(*m.dirty), 0, 0, 0, 0)
			m.dirty = nil
		}
		if f := m.file; unmaps {
			simMappings = append(simMappings[:i], simMappings[i+1:]...)
			f.uses--
			f.forget()
		}
	}
}

// simChangeMapping implements munmap and mprotect, which trap distinguishes.
func simChangeMapping(trap, address, size, protection uintptr) (uintptr, Errno) {
	simHold(true)
	defer simHold(false)
	if address%simMemoryPage == 0 { // otherwise the call fails
		simReleaseRange(address, size, trap == SYS_MUNMAP)
	}
	n, _, err := simKernel(trap, address, size, protection, 0, 0, 0)
	for i := range simMappings {
		m := &simMappings[i]
		switch {
		case m.dirty != nil || m.address-address >= size:
		case err == 0:
			m.watch(protection)
		default:
			m.watch(m.protection)
		}
	}
	return n, err
}

// simRemap implements mremap. The kernel gives added pages the protection of the others, and requires
// that those have the same one, as they do once they are released.
func simRemap(address, oldSize, size, flags, to uintptr) (uintptr, Errno) {
	const fixed = 2 // MREMAP_FIXED
	simHold(true)
	defer simHold(false)
	oldSize, size = simWholePages(oldSize), simWholePages(size)
	if address%simMemoryPage == 0 { // otherwise the call fails
		simSplitMapping(address + min(size, oldSize))
		simReleaseRange(address, oldSize, false /* unmaps */)
		if oldSize == 0 { // the call makes a second mapping, whose stores and syncs are not seen
			simReleaseRange(address, size, false /* unmaps */)
		}
	}
	if flags&fixed != 0 {
		simReleaseRange(to, size, true /* unmaps */)
	}
	at, _, err := simKernel(SYS_MREMAP, address, oldSize, size, flags, to, 0)
	if err == 0 && size < oldSize {
		simReleaseRange(address+size, oldSize-size, true /* unmaps */)
	}
	for i := range simMappings {
		m := &simMappings[i]
		if m.dirty != nil || m.address-address >= oldSize {
			continue
		}
		if err == 0 {
			if size > oldSize && m.address+m.size == address+oldSize {
				m.size += size - oldSize
			}
			m.address += at - address
		}
		m.watch(m.protection)
	}
	return at, err
}

// simSyncMapped implements msync.
func simSyncMapped(address, size, flags uintptr) (uintptr, Errno) {
	end := address + simWholePages(size)
	var overlapping []simMapping // a copy, because other goroutines run during a sync
	for _, m := range simMappings {
		if max(m.address, address) < min(m.address+m.size, end) {
			overlapping = append(overlapping, m)
		}
	}
	if len(overlapping) > 0 && flags&MS_SYNC != 0 && address%simMemoryPage == 0 {
		var err Errno
		for _, m := range overlapping {
			from := m.offset + int64(max(m.address, address)-m.address)
			err = max(err, m.file.syncRange(true, from, m.offset+int64(min(m.size, end-m.address))))
		}
		return 0, err
	}
	n, _, err := simKernel(SYS_MSYNC, address, size, flags, 0, 0, 0)
	return n, err
}
