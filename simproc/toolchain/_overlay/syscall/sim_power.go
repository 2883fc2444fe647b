package syscall

import "unsafe"

// One in simTotalLossOdds power losses reverts every change that is not durable. Separate choices
// for many files would hardly ever do that.
const simTotalLossOdds = 3

// The relative frequencies of the results of simUpTo. They are those of package xrand, which the
// standard library cannot import.
const (
	simEndWeight    = 1
	simInsideWeight = 4
)

// simUpTo maps a random number to [0, n]. The result is often 0 or n, and otherwise uniform.
func simUpTo(random uint64, n int) int {
	const total = simEndWeight + simInsideWeight + simEndWeight
	switch class := random % total; {
	case class < simEndWeight:
		return 0
	case class < 2*simEndWeight:
		return n
	}
	return int(random / total % uint64(n+1))
}

// simCrash simulates a power loss, reports the number of lost writes and their paths, and exits. It
// reverts the real files in place, so the node's next process finds what a disk would have kept.
// Contents are reverted before names, because a removed file is restored from its content.
func simCrash() {
	simHold(true)
	if path := simUnknownFile(); path != "" {
		simFatal("a power loss while C code writes " + path + " (try building with CGO_ENABLED=0)")
	}
	simCollectStores()
	var paths, unforgivenPaths []byte
	all := simDraw()%simTotalLossOdds == 0 || simDisk.faults&simLosesAll != 0
	lost, journal := simLoseNames(all)
	for _, f := range simWritten {
		if simHasLinkOutside || simIsOpenOutside(f.fd) {
			continue
		}
		f.drop(max(f.writtenBack(), f.journaled(journal)))
		reverted, unforgiven := f.crash(all)
		if reverted > 0 {
			lost += reverted
			paths = simAppendPath(paths, f.currentPath())
		}
		if unforgiven {
			unforgivenPaths = simAppendPath(unforgivenPaths, f.currentPath())
		}
	}
	for i := len(simNames) - 1; i >= 0; i-- {
		simNames[i].undo()
		paths = simAppendPath(paths, simNames[i].path)
		paths = simAppendPath(paths, simNames[i].new)
	}

	if len(unforgivenPaths) > 0 {
		paths = append(append(paths, 0), unforgivenPaths...)
	}

	var data [8]byte
	simPut64(data[:], uint64(lost))
	simSend(simLost, 0, 0, simAddress{ip: SimIP}, 0, append(data[:], paths...))
	simReport(simNext())
	Exit(simExitKilled)
}

// simAppendPath appends a path and a NUL to a list, unless the path is empty. A path in the working
// directory becomes relative, so that the trace hash does not depend on where that directory is.
func simAppendPath(list []byte, path string) []byte {
	if path == "" {
		return list
	}
	if dir := simPathOf(simCurrentDir) + "/"; len(path) > len(dir) && path[:len(dir)] == dir {
		path = path[len(dir):]
	}
	return append(append(list, path...), 0)
}

// currentPath returns the path of the file after any renames, or "" if it has been removed.
func (f *simFile) currentPath() string {
	if path := simPathOf(f.fd); simExists(path) {
		return path
	}
	return ""
}

// simDescriptorsMax bounds the descriptors that are closed at the start and inspected at a power loss.
const simDescriptorsMax = 1 << 10

// simUnknownFile returns the path of a writable file that was opened outside the simulation, or "".
func simUnknownFile() string {
	for fd := simFirstDescriptor; fd < simDescriptorsMax; fd++ {
		flags, _, err := simKernel(SYS_FCNTL, uintptr(fd), F_GETFL, 0, 0, 0, 0)
		if err != 0 || flags&(O_WRONLY|O_RDWR) == 0 || simDescribed(fd).isOutside {
			continue
		}
		var st Stat_t
		simKernel(SYS_FSTAT, uintptr(fd), uintptr(unsafe.Pointer(&st)), 0, 0, 0, 0)
		if st.Mode&S_IFMT == S_IFREG && *simKnown([2]uint64{st.Dev, st.Ino}) == nil {
			if path := simPathOf(fd); !simIsOutput(path) {
				return path
			}
		}
	}
	return ""
}

// writtenBack returns the number of changes that are old enough to have been written back.
func (f *simFile) writtenBack() int {
	n := f.journaled(simNow() - simNamesWritten)
	for n < len(f.changes) && f.changes[n].at < simNow()-simWrittenBack {
		n++
	}
	return n
}

// crash undoes all changes, or else a random part, newest first. A file grows in write order,
// because ext4 never exposes allocated but unwritten blocks. If the size is unchanged, pages may be
// written in any order, each in some past state. It returns the number of changes and pages that
// were lost, and whether only a strict disk could lose one of them.
func (f *simFile) crash(all bool) (lost int, unforgiven bool) {
	// Either the first inOrder changes are kept or, in one of four crashes, pages are written in
	// any order.
	choices := uint64(len(f.changes) + 1)
	inOrder, anyOrder := 0, false
	if !all {
		inOrder = simUpTo(simDraw(), len(f.changes))
		anyOrder = simDraw()%4 == 0
	}
	salt := simDraw()
	emptied := false
	for i := range f.changes {
		anyOrder = anyOrder && f.changes[i].size < 0
		// If a truncation to zero is kept, so are the writes after it; see journaled.
		emptied = emptied || (i < inOrder && f.changes[i].empties())
		f.changes[i].unforgiven = f.changes[i].unforgiven || emptied
	}
	if emptied && simDisk.faults&simStrict == 0 {
		inOrder = len(f.changes)
	}

	if !all && !anyOrder && inOrder < len(f.changes) {
		f.tear(&f.changes[inOrder], salt)
	}

	// kept reports whether change i has reached the disk for a page. In any order, a hash of the
	// page selects how many of the changes it has.
	kept := func(i int, page int64) bool {
		if anyOrder {
			return uint64(i) < (salt^uint64(page)*0x9e3779b97f4a7c15)>>32%choices
		}
		return i < inOrder
	}

	// A lost page is durable again if a change that rewrote it is kept.
	for i := range f.changes {
		for l := len(f.lost) - 1; l >= 0; l-- {
			if page := f.lost[l].number; f.changes[i].touches(page) && kept(i, page) {
				f.lost = append(f.lost[:l], f.lost[l+1:]...)
			}
		}
	}
	for i := len(f.changes) - 1; i >= 0 && (anyOrder || i >= inOrder); i-- {
		undone := f.undo(&f.changes[i], func(page int64) bool { return kept(i, page) })
		if undone {
			lost++
			unforgiven = unforgiven || f.changes[i].unforgiven
		}
	}
	return lost + f.loseLost(), unforgiven
}

// tear usually makes the start of an append durable, up to a page boundary that the random number choice
// selects. The rest remains as the change c. ext4 raises the size on the disk whenever it has written
// some pages back, regardless of where a write ends.
func (f *simFile) tear(c *simChange, choice uint64) {
	const wholeOdds = 3 // one in this many appends is lost as a whole
	first := max(c.size, c.offset)/simPage + 1
	last := (c.end - 1) / simPage
	if c.size < 0 || c.erases || first > last || choice%wholeOdds == 0 {
		return
	}
	boundary := (first + int64(simUpTo(choice/wholeOdds, int(last-first)))) * simPage
	f.rewritten(&simChange{offset: c.offset, end: boundary})
	*c = simChange{at: c.at, offset: boundary, end: c.end, size: boundary, unforgiven: c.unforgiven}
}

// undo reverts a change, except on the pages where it is kept. The file's size is kept or reverted
// together with page 0. undo reports whether it reverted anything.
func (f *simFile) undo(c *simChange, kept func(page int64) bool) (undone bool) {
	if c.size >= 0 && !kept(0) {
		_, _, err := simKernel(SYS_FTRUNCATE, uintptr(f.fd), uintptr(c.size), 0, 0, 0, 0)
		simMust("restore the size of a file", err)
		f.size = c.size
		undone = true
	}
	revert := func(p simPiece) {
		if !kept(p.offset / simPage) {
			p.writeTo(f.fd)
			undone = true
		}
	}
	simEachPiece(f.fd, c.offset, min(c.end, f.size), func(p simPiece) {
		revert(simPiece{offset: p.offset, data: simZeros[:len(p.data)]})
	})
	for _, p := range c.old {
		revert(p)
	}
	return undone
}

// loseLost reverts the pages whose syncs failed.
func (f *simFile) loseLost() int {
	for _, l := range f.lost {
		if start := l.number * simPage; start < f.size {
			simPiece{offset: start, data: l.old[:min(simPage, f.size-start)]}.writeTo(f.fd)
		}
	}
	return len(f.lost)
}
