package syscall

import "unsafe"

// The simulated disk keeps the data that Linux with ext4 could have written: all synced data and
// some later writes. Each write saves the previous content so that a power loss can undo it.

// simDisk holds the disk faults that the scheduler has set.
var simDisk struct {
	slow int64 // extra sync latency in ns
	// faults is a set of the flags below.
	faults byte
}

// The disk faults, in the order in which simproc.Node.diskFlags encodes them.
const (
	simSyncsHang = 1 << iota // until the fault is cleared
	simSyncFails             // the next sync
	simDiskFull              // no file can get another block
	simWritesFail
	simOpensFail
	simSyncsKeepFailing // simSyncFails remains set
	simStrict           // see simproc.Config.StrictDisks
	simLosesAll         // at a power loss
)

// simCountAffected reports to the scheduler that the disk's fault has delayed or failed a call.
func simCountAffected() {
	simHold(true)
	simSend(simAffected, 0, 0, simAddress{ip: SimIP}, 0, nil)
	simHold(false)
}

const (
	// simPage is the unit, in bytes, in which writes are kept or lost.
	simPage = 4096
	// simWrittenBack is the age at which the kernel has written back a dirty page. Pages expire
	// after 30 s, and writeback runs every 5 s.
	simWrittenBack = 35e9
)

// simFile is a file that the program has opened for writing.
//
// The real file always has the latest content. The simFile holds what is needed to undo the writes
// that are not durable yet. All descriptors and mappings of an inode share one simFile.
type simFile struct {
	// next is the next file in the same bucket of simFiles.
	next *simFile
	key  [2]uint64 // device and inode
	fd   int       // private descriptor, or -1 if nothing can be lost
	path string    // at the time when the file was last opened
	// uses counts the descriptors, mappings and running syncs. fd stays open while there are any.
	uses int
	// size is the size that the program sees.
	size int64
	// modified is the simulated wall time of the last write in ns, or 0 if there was none.
	modified int64
	names    int // directory changes that must be committed with the latest size
	synced   int // number of durable changes
	// changes holds the writes that a power loss can undo, oldest first.
	changes []simChange
	// lost holds the pages whose sync has failed and that were not rewritten since.
	lost    []simLostPage
	listed  bool // in simWritten
	resized bool // a change resized it without writing
	// nextWriteError is set after a write that failWrite has cut short.
	nextWriteError Errno
}

// simChange is an unsynced write.
type simChange struct {
	at     int64 // time of the write
	offset int64
	end    int64 // end offset of the write
	// old is the previous content of the range. All other bytes were zeros.
	old  []simPiece
	size int64 // previous file size, or -1 if unchanged
	cut  bool  // the file was truncated
	// erases is set if the range was removed or zeroed without dirtying its pages.
	erases bool
	// unforgiven is set if the change would be durable on a disk that is not strict.
	unforgiven bool
}

// simLostPage is a page whose sync failed. The kernel marks it clean, so it becomes durable only if
// it is rewritten.
type simLostPage struct {
	number int64
	old    []byte
}

// simWriteFile writes at an offset, or at the descriptor's position if offset is negative. It first
// saves the bytes that the write replaces. With O_SYNC or O_DSYNC, it then syncs the file.
func simWriteFile(fd int, p unsafe.Pointer, n int, offset int64) (uintptr, Errno) {
	if simDescribed(fd).file != nil {
		simBeforeFileChange()
	}
	d := simDescribed(fd)
	f := d.file
	if f != nil && n > 0 {
		at := offset
		if d.flags&O_APPEND != 0 {
			at = f.size
		} else if at < 0 {
			// The cached position is unknown, or a duplicate of the descriptor may have moved it.
			if d.offset < 0 || d.copied {
				const seekCurrent = 1
				position, _, _ := simKernel(SYS_LSEEK, uintptr(fd), 0, seekCurrent, 0, 0, 0)
				d.offset = int64(position)
			}
			at = d.offset
		}
		var err Errno
		if n, err = f.failWrite(at, n); err != 0 {
			return 0, err
		}
		defer simAfter(simBefore(simOpWrite, f.path))
		if fits := f.allocated() - at; simDisk.faults&simDiskFull != 0 && 0 < fits && fits < int64(n) {
			simCountAffected()
			n = int(fits) // the error follows when the program writes the rest
		}
		if err := f.change(at, int64(n), at+int64(n)); err != 0 {
			return 0, err
		}
	}

	var done uintptr
	var err Errno
	if offset < 0 {
		done, _, err = simKernel(SYS_WRITE, uintptr(fd), uintptr(p), uintptr(n), 0, 0, 0)
		if f != nil {
			d.offset += int64(done)
			if err != 0 || d.flags&O_APPEND != 0 {
				d.offset = -1
			}
		}
	} else {
		done, _, err = simKernel(SYS_PWRITE64, uintptr(fd), uintptr(p), uintptr(n), uintptr(offset), 0, 0)
	}
	if f != nil && int(done) != n {
		f.readSize()
	}
	if f != nil && d.flags&O_DSYNC != 0 && err == 0 {
		// O_SYNC includes the bit of O_DSYNC.
		err = f.sync(d.flags&O_SYNC != O_SYNC)
	}
	return done, err
}

// simPwrite implements pwrite64.
func simPwrite(fd int, p unsafe.Pointer, n int, offset int64) (uintptr, Errno) {
	if offset < 0 {
		return 0, EINVAL
	}
	return simWriteFile(fd, p, n, offset)
}

// change saves n bytes at offset before they are overwritten and the file grows to at least size.
// It returns the error of a disk fault instead, and the caller must then leave the real file
// unchanged.
func (f *simFile) change(offset, n, size int64) Errno {
	if simDisk.faults&simWritesFail != 0 {
		simCountAffected()
		return EIO
	}
	if simDisk.faults&simDiskFull != 0 && size > f.allocated() {
		simCountAffected()
		return ENOSPC
	}
	simHold(true)
	defer simHold(false)
	f.collectStores()
	c := simChange{at: simNow(), offset: offset, size: -1, end: offset + n}
	if simStandalone {
		f.drop(len(f.changes)) // it never loses power
	} else {
		simEachPiece(f.fd, offset, min(c.end, f.size), func(p simPiece) { c.old = append(c.old, p.clone()) })
	}
	if size > f.size {
		c.size, f.size, f.names = f.size, size, simNamesGone+len(simNames)
		f.resized = f.resized || c.grows()
	}
	f.modified = simWallNow()
	f.append(c)
	return 0
}

// allocated returns the size up to which the file can grow without another block.
func (f *simFile) allocated() int64 { return (f.size + simPage - 1) / simPage * simPage }

// readSize corrects f.size after the kernel has rejected a change, or a part of one.
func (f *simFile) readSize() {
	var st Stat_t
	_, _, err := simKernel(SYS_FSTAT, uintptr(f.fd), uintptr(unsafe.Pointer(&st)), 0, 0, 0, 0)
	simMust("read the size of a file", err)
	f.size = st.Size
}

// append records a change, and drops those that are old enough to have been written back.
func (f *simFile) append(c simChange) {
	if !f.listed {
		simWritten, f.listed = append(simWritten, f), true
	}
	old := 0
	for old < len(f.changes) && f.changes[old].at < c.at-simWrittenBack {
		old++
	}
	f.drop(old)
	f.changes = append(f.changes, c)
}

// drop discards the first n changes, which are durable.
func (f *simFile) drop(n int) {
	if n <= 0 {
		return
	}
	for i := 0; i < n && len(f.lost) > 0; i++ {
		f.rewritten(&f.changes[i])
	}
	left := copy(f.changes, f.changes[n:])
	clear(f.changes[left:])
	f.changes = f.changes[:left]
	f.resized = f.resized && left > 0
	f.synced += n
}

// dropRange discards those of the first n changes that are within [from, to), which are durable.
func (f *simFile) dropRange(n int, from, to int64) {
	prefix := 0
	for i := range n {
		c := &f.changes[i]
		isInside := c.offset == c.end || (from <= c.offset && c.end <= to)
		isOutside := c.end <= from || to <= c.offset
		switch {
		case c.size >= 0 || c.erases || (!isInside && !isOutside) || (isInside && i == prefix):
			prefix = i + 1 // only overwrites of separate pages can become durable in any order
		case isInside:
			// An empty change takes its place, because running syncs have counted the changes.
			f.rewritten(c)
			*c = simChange{at: c.at, size: -1}
		}
	}
	f.drop(prefix)
}

// simTruncate implements ftruncate. Shrinking saves the removed bytes, as an overwrite does, and
// growing saves only the previous size.
func simTruncate(fd int, size int64) (uintptr, Errno) {
	simBeforeFileChange()
	if size < 0 {
		return 0, EINVAL
	}
	f := simDescribed(fd).file
	if f != nil && size != f.size {
		if err := simFail(simOpTruncate, f.path); err != 0 {
			return 0, err
		}
	}
	if f != nil && size < f.size {
		defer simAfter(simBefore(simOpTruncate, f.path))
		if err := f.change(size, f.size-size, f.size); err != 0 {
			return 0, err
		}
		c := &f.changes[len(f.changes)-1]
		c.size = f.size
		c.cut = true
		c.erases = true
		f.resized = true
		f.size = size
	} else if f != nil && size > f.size {
		if err := f.change(f.size, 0, size); err != 0 {
			return 0, err
		}
	}
	n, _, err := simKernel(SYS_FTRUNCATE, uintptr(fd), uintptr(size), 0, 0, 0, 0)
	if f != nil && err != 0 {
		f.readSize()
	}
	return n, err
}

// simTruncatePath implements truncate.
func simTruncatePath(path *byte, size int64) (uintptr, Errno) {
	fd, err := simOpen(simCurrentDir, path, O_WRONLY|O_CLOEXEC, 0)
	if err != 0 {
		return 0, err
	}
	_, err = simTruncate(int(fd), size)
	simClose(int(fd))
	return 0, err
}

// simAllocate implements fallocate. Punching a hole or zeroing a range counts as a write, and a
// plain allocation changes only the size.
func simAllocate(fd int, mode uintptr, offset, n int64) (uintptr, Errno) {
	// The FALLOC_FL flags of mode.
	const (
		keepSize  = 0x01
		punchHole = 0x02
		zeroRange = 0x10
	)
	f := simDescribed(fd).file
	if f != nil && offset >= 0 && n > 0 {
		size := f.size
		if mode&keepSize == 0 {
			size = max(size, offset+n)
		}
		changed := int64(0)
		if mode&(punchHole|zeroRange) != 0 {
			changed = max(min(offset+n, f.size)-offset, 0)
		} else if mode&^keepSize != 0 {
			return 0, EOPNOTSUPP // these modes shift the file's content
		}
		if err := f.change(offset, changed, size); err != 0 {
			return 0, err
		}
		f.changes[len(f.changes)-1].erases = true
	}
	got, _, err := simKernel(SYS_FALLOCATE, uintptr(fd), mode, uintptr(offset), uintptr(n), 0, 0)
	if f != nil && err != 0 {
		f.readSize()
	}
	return got, err
}
