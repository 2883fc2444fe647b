package syscall

import "unsafe"

// simSync syncs a file. If onlyData is set and the size is unchanged, it does not commit directory
// changes.
func simSync(fd int, onlyData bool) Errno {
	simBeforeSync()
	if err := simFailDescriptor(simOpSync, fd); err != 0 {
		return err
	}
	simHold(true)
	f := simDescribed(fd).file
	if f == nil { // a read-only descriptor can sync too
		f = simRemember(fd)
	}
	simHold(false)
	if f != nil {
		return f.sync(onlyData)
	}
	var st Stat_t
	if _, _, err := simKernel(SYS_FSTAT, uintptr(fd), uintptr(unsafe.Pointer(&st)), 0, 0, 0, 0); err != 0 {
		return err
	}
	// The sync of a directory, or of a file that cannot be tracked, commits the journal.
	if kind := st.Mode & S_IFMT; kind != S_IFDIR && kind != S_IFREG {
		return EINVAL
	}
	if simIsOpenOutside(fd) {
		return 0
	}
	defer simAfter(simBefore(simOpSync, simPathOf(fd)))
	names := simNamesGone + len(simNames)
	err := simDiskSyncs()
	if err == 0 {
		simCommit(names)
	}
	return err
}

// simSyncAll syncs all files.
func simSyncAll() (err Errno) {
	simCollectStores()
	names := simNamesGone + len(simNames)
	for _, f := range append([]*simFile(nil), simWritten...) {
		if len(f.changes) > 0 {
			err = max(err, f.sync(false))
		}
	}
	simCommit(names)
	return err
}

// simSyncDelayMax bounds a random time that is added to each sync, in nanoseconds.
var simSyncDelayMax int64

// simDiskSyncs waits for the duration of a sync, which is 0.1 to 13 ms on a healthy disk, and
// applies disk faults.
func simDiskSyncs() Errno {
	affected := false
	affect := func() {
		if !affected {
			affected = true
			simCountAffected()
		}
	}
	if simDisk.slow > 0 {
		affect()
	}
	length := 100_000<<(simDraw()%8) + int64(simDraw()%100_000) + simDisk.slow
	if simStandalone {
		length = simQuickSyncMin + int64(simDraw()%(simQuickSyncMax-simQuickSyncMin))
	}
	if simSyncDelayMax > 0 {
		length += simDelayUpTo(simSyncDelayMax)
	}
	simAwaitSync(length)
	for simDisk.faults&simSyncsHang != 0 {
		affect()
		simSleep(10e6)
	}
	if simDisk.faults&simSyncFails != 0 {
		if simDisk.faults&simSyncsKeepFailing == 0 {
			simDisk.faults &^= simSyncFails
			simHold(true)
			simSend(simSyncsWork, 0, 0, simAddress{ip: SimIP}, 0, nil)
			simHold(false)
		}
		simCountAffected() // also after a delay, which an earlier fault may have caused
		return EIO
	}
	return 0
}

// sync makes the changes durable that precede the call. Other goroutines run while it waits for the
// disk, and their writes are not covered. If the sync fails, the pages of its changes are lost; see
// simLostPage.
func (f *simFile) sync(onlyData bool) Errno { return f.syncRange(onlyData, 0, 1<<63-1) }

// syncRange is sync for the pages in [from, to).
func (f *simFile) syncRange(onlyData bool, from, to int64) Errno {
	defer simAfter(simBefore(simOpSync, f.path))
	simHold(true)
	f.collectStores()
	simHold(false)
	upto := f.synced + len(f.changes)
	names := f.names
	if !onlyData {
		names = simNamesGone + len(simNames)
	}
	// Keep the file tracked even if its descriptor is closed during the wait.
	f.uses++
	err := simDiskSyncs()
	simHold(true)
	defer simHold(false)
	if err == 0 {
		simCommit(names)
		f.dropRange(upto-f.synced, from, to)
	} else {
		f.collectStores() // the stores during the wait are not durable either
		f.lose(upto - f.synced)
	}
	f.uses--
	f.forget()
	return err
}

// simCommit commits the journal: the directory changes up to the given number, and all truncations.
// It also releases the files whose changes have been written back.
func simCommit(names int) {
	simWriteNames(names - simNamesGone)
	// Iterate backward, because forget removes the file from the list.
	for i := len(simWritten) - 1; i >= 0; i-- {
		f := simWritten[i]
		f.drop(max(f.journaled(simNow()), f.writtenBack()))
		f.forget()
	}
}

// journaled returns the number of changes that are durable if the journal was committed at the
// given time: all up to the last truncation, and any leading ones that only extend the file. Writes
// after a truncation to zero precede the commit, so that a file that is replaced this way is not
// found empty. A strict disk only marks them.
func (f *simFile) journaled(at int64) (n int) {
	if !f.resized {
		return 0
	}
	emptied := false
	for i := range f.changes {
		c := &f.changes[i]
		if c.at > at {
			break
		}
		emptied = emptied || c.empties()
		if (emptied && simDisk.faults&simStrict == 0) || c.cut || (i == n && c.grows()) {
			n = i + 1
		} else if emptied {
			c.unforgiven = true
		}
	}
	return n
}

// writeOrdered makes the first n changes durable, which ext4 writes before its journal. A strict disk
// only marks them.
func (f *simFile) writeOrdered(n int) {
	if simDisk.faults&simStrict == 0 {
		f.drop(n)
		return
	}
	for i := range n {
		f.changes[i].unforgiven = true
	}
}

// empties reports whether the change truncated the file to zero.
func (c *simChange) empties() bool { return c.cut && c.offset == 0 }

// grows reports whether the change extended the file without writing, as ftruncate does.
func (c *simChange) grows() bool { return c.size >= 0 && c.end == c.offset }

// lose records that a sync of the first n changes failed. The file keeps its size.
func (f *simFile) lose(n int) {
	if n <= 0 {
		return
	}
	for i := range f.changes[:n] {
		c := &f.changes[i]
		if c.erases {
			continue
		}
		for page := c.offset / simPage; page*simPage < min(c.end, f.size); page++ {
			if !f.isLost(page) {
				f.lost = append(f.lost, simLostPage{number: page, old: f.written(page)})
			}
		}
	}
	left := copy(f.changes, f.changes[n:])
	clear(f.changes[left:])
	f.changes = f.changes[:left]
	f.synced += n
}

// isLost reports whether a sync of the page has failed since it was last written.
func (f *simFile) isLost(page int64) bool {
	for i := range f.lost {
		if f.lost[i].number == page {
			return true
		}
	}
	return false
}

// written returns the durable content of a page. It reads the current content and reverts all
// unsynced changes in memory, newest first.
func (f *simFile) written(page int64) []byte {
	b := make([]byte, simPage)
	start := page * simPage
	simKernel(SYS_PREAD64, uintptr(f.fd), uintptr(unsafe.Pointer(&b[0])), simPage, uintptr(start), 0, 0)
	for i := len(f.changes) - 1; i >= 0; i-- {
		c := &f.changes[i]
		if c.size >= 0 {
			clear(b[min(max(c.size-start, 0), simPage):])
		}
		if c.touches(page) {
			clear(b[max(c.offset-start, 0):min(c.end-start, simPage)])
			old := simPieceIn(c.old, page)
			copy(b[old.offset-start:], old.data)
		}
	}
	return b
}

// rewritten removes the pages of a durable change from the lost pages.
func (f *simFile) rewritten(c *simChange) {
	left := f.lost[:0]
	for _, l := range f.lost {
		if !c.touches(l.number) {
			left = append(left, l)
		}
	}
	clear(f.lost[len(left):])
	f.lost = left
}

// touches reports whether the change wrote to a page.
func (c *simChange) touches(page int64) bool {
	return c.offset < page*simPage+simPage && c.end > page*simPage
}
