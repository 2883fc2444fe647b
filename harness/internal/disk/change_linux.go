//go:build amd64 || arm64

package disk

import "golang.org/x/sys/unix"

// extent is the byte range that a call is about to write.
type extent struct {
	// at is the offset of the first byte in the file.
	at int64
	// end is the offset after the last byte.
	end int64
	// durable is set if the call returns only after the data is on disk.
	durable bool
}

// handleWrite handles any call that changes the content or size of an open file.
//
// The kernel performs a write itself, after the pages that it overwrites have been saved. Calls
// that only change the size are emulated.
func (s *supervisor) handleWrite(c *call, fd uint32) verdict {
	d := s.d
	st, ok := s.statDataFile(c.tid, fd)
	if !ok {
		return passThrough
	}
	if d.poweredOff {
		return verdict{kind: actionHang}
	}
	if d.fault.Unreadable { // reads are not intercepted, so writes fail instead
		d.affectedCalls++
		return emulated(unix.EIO)
	}

	// f is nil for a memory-mapped file, whose changes are never undone.
	f, err := d.undo.track(&st, fdFile(c.tid, fd))
	if err != nil {
		d.addNote("cannot save previous file contents: " + err.Error())
		return passThrough
	}
	switch c.nr {
	case unix.SYS_FTRUNCATE:
		if f == nil {
			return passThrough
		}
		return emulated(d.undo.resize(f, int64(c.args[1])))
	case unix.SYS_FALLOCATE:
		return d.allocate(f, &st, uint32(c.args[1]), int64(c.args[2]), int64(c.args[3]))
	}

	e, ok := s.writeExtent(c, fd, &st)
	switch {
	case !ok:
		return passThrough // the kernel will reject it
	case d.fault.OutOfSpace() && needsSpace(&st, f, e):
		d.affectedCalls++
		return emulated(unix.ENOSPC)
	case e.durable:
		return verdict{kind: actionSyncThenContinue, sync: inodeOf(&st)}
	case f != nil && !f.canSave(e.at, e.end):
		d.undo.markAllDurable()
	case f != nil:
		if err := d.undo.savePages(f, e.at, e.end); err != nil {
			d.addNote("cannot save previous file contents: " + err.Error())
		}
		if e.at > st.Size {
			f.recordPartialPage(st.Size)
		}
	}
	return passThrough
}

// writeExtent determines the byte range that a write call affects.
//
// The offset and the flags come from the copy of the descriptor if there is one, and otherwise from
// /proc. ok is false if they or the call's arguments are invalid.
func (s *supervisor) writeExtent(c *call, fd uint32, st *unix.Stat_t) (e extent, ok bool) {
	var flags int
	var err error
	if h := s.fds.copies[fd]; h.id == inodeOf(st) {
		e.at, err = unix.Seek(h.fd, 0, unix.SEEK_CUR)
		if err == nil {
			flags, err = unix.FcntlInt(uintptr(h.fd), unix.F_GETFL, 0)
		}
	} else {
		e.at, flags, err = fdPosition(c.tid, fd)
	}
	if err != nil {
		return e, false
	}

	length := int64(c.args[2])
	var callFlags uint64 // the RWF flags of pwritev2
	switch c.nr {
	case unix.SYS_PWRITE64:
		e.at = int64(c.args[3])
	case unix.SYS_WRITEV, unix.SYS_PWRITEV, unix.SYS_PWRITEV2:
		length, ok = readLength(c.tid, c.args[1], c.args[2])
		if !ok {
			return e, false
		}
		// With an offset of -1, pwritev2 writes at the descriptor's offset.
		if c.nr != unix.SYS_WRITEV && int64(c.args[3]) >= 0 {
			e.at = int64(c.args[3])
		}
		if c.nr == unix.SYS_PWRITEV2 {
			callFlags = c.args[5]
		}
	}
	if flags&unix.O_APPEND != 0 || callFlags&unix.RWF_APPEND != 0 {
		e.at = st.Size
	}
	e.end = e.at + length
	e.durable = flags&(unix.O_SYNC|unix.O_DSYNC) != 0 || callFlags&(unix.RWF_SYNC|unix.RWF_DSYNC) != 0
	return e, e.at >= 0 && length >= 0
}

// statBlockSize is the unit of Stat_t.Blocks in bytes, regardless of the file system.
const statBlockSize = 512

// needsSpace reports whether a write must allocate new blocks.
func needsSpace(st *unix.Stat_t, f *file, e extent) bool {
	if e.end > st.Size {
		return true
	}
	// Within its size, only a sparse file needs new blocks, where the write reaches a hole.
	if st.Blocks*statBlockSize >= st.Size || f == nil {
		return false
	}
	hole, err := unix.Seek(int(f.f.Fd()), e.at, unix.SEEK_HOLE)
	return err == nil && hole < e.end
}

// allocate performs fallocate on behalf of the process, because the size change is known only after
// the call.
func (d *Disk) allocate(f *file, st *unix.Stat_t, mode uint32, at, length int64) verdict {
	if d.fault.OutOfSpace() && mode&unix.FALLOC_FL_PUNCH_HOLE == 0 {
		d.affectedCalls++
		return emulated(unix.ENOSPC)
	}
	if f == nil || at < 0 || length <= 0 {
		return passThrough
	}

	// Save the content that the call is about to destroy.
	var err error
	kind := mode &^ unix.FALLOC_FL_KEEP_SIZE
	switch {
	case kind == 0: // a plain allocation changes no content
	case !f.canSave(0, st.Size):
		d.undo.markAllDurable()
		return passThrough
	case kind == unix.FALLOC_FL_PUNCH_HOLE || kind == unix.FALLOC_FL_ZERO_RANGE:
		err = d.undo.savePages(f, at, at+length)
	default: // the rest of the file moves
		err = d.undo.savePages(f, 0, st.Size)
	}
	if err != nil {
		return emulated(err)
	}

	if err := unix.Fallocate(int(f.f.Fd()), mode, at, length); err != nil {
		return emulated(err)
	}
	if end := at + length; mode&unix.FALLOC_FL_KEEP_SIZE == 0 && end > f.nextSize {
		d.undo.recordResize(f, st.Size, end)
	} else if pageCount(st.Size) == pageCount(f.nextSize) {
		d.undo.recordResize(f, st.Size, st.Size) // the preallocated size is journaled
	}
	return emulated(nil)
}
