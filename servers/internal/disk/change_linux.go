//go:build amd64 || arm64

package disk

import (
	"math"

	"golang.org/x/sys/unix"
)

// extent is the byte range that a call is about to write.
type extent struct {
	// at is the offset of the first byte in the file.
	at int64
	// end is the offset after the last byte.
	end int64
	// durable is set if the call returns only after the data is on disk.
	durable bool
}

// durableWrite is a synchronous write that was passed to the kernel.
type durableWrite struct {
	// span is the range of the write.
	span
	// fd is the descriptor in the process.
	fd uint32
}

const (
	// transferMax bounds the bytes that the kernel writes in one call.
	transferMax = math.MaxInt32
	// durableWritesSweep is the size of Disk.durableWrites at which exited threads are removed.
	durableWritesSweep = 256
)

// handleWrite handles any call that changes the content or size of an open file.
//
// The kernel performs a write itself, after the pages that it overwrites have been saved. Calls
// that only change the size are emulated if possible.
func (s *supervisor) handleWrite(c *call, fd uint32) verdict {
	d := s.d
	st, ok := s.statDataFile(c, fd)
	if !ok {
		return passThrough
	}
	if d.poweredOff {
		return verdict{kind: actionHang}
	}
	at, flags, err := s.fds.position(c.tid, fd, inodeOf(&st))
	if err != nil || !isWritable(flags) {
		s.checkAccess(c)
		return passThrough // the kernel will reject it
	}
	if d.fault.Unreadable { // the page cache still serves the reads
		d.affectedCalls++
		return emulated(unix.EIO)
	}

	kind := trapWrite
	if c.nr == unix.SYS_FTRUNCATE {
		kind = trapTruncation
	}
	if err := s.injectErrorOnDescriptor(c, fd, kind); err != nil {
		return emulated(err)
	}
	if s.fireTrapOnDescriptor(c, fd, kind) {
		return verdict{kind: actionHang}
	}

	link := fdFile(c.tid, fd)
	switch c.nr {
	case unix.SYS_FTRUNCATE:
		if done := d.resize(&st, link, int64(c.args[1])); done {
			return emulated(nil)
		}
		return passThrough
	case unix.SYS_FALLOCATE:
		return d.allocate(&st, link, uint32(c.args[1]), int64(c.args[2]), int64(c.args[3]))
	}

	e, ok := writeExtent(c, &st, at, flags)
	if !ok {
		s.checkAccess(c)
		return passThrough // the kernel will reject it
	}
	f := d.track(&st, link, e)
	if d.fault.OutOfSpace() {
		if end := allocatedEnd(&st, f, e.at); end < e.end {
			d.affectedCalls++
			e.end = end
			return s.writePart(c, &st, f, e)
		}
	}
	if e.durable {
		w := durableWrite{span: span{id: inodeOf(&st), at: e.at, end: e.end}, fd: fd}
		d.beginDurableWrite(c.tid, w)
		return verdict{kind: actionSyncThenContinue, syncs: []span{w.span}}
	}
	d.saveExtent(f, &st, e)
	return passThrough
}

// beginDurableWrite records that thread tid is about to perform a synchronous write.
func (d *Disk) beginDurableWrite(tid uint32, w durableWrite) {
	if len(d.durableWrites) >= durableWritesSweep {
		for tid, w := range d.durableWrites {
			if !isOpen(tid, w.fd) {
				d.endDurableWrite(tid)
			}
		}
	}
	d.durableWrites[tid] = w
}

// endDurableWrite records that thread tid has finished its synchronous write, if it had begun one.
func (d *Disk) endDurableWrite(tid uint32) {
	if w, ok := d.durableWrites[tid]; ok && d.undo.hasImage(w.id) {
		d.undo.recordSync(w.span)
	}
	delete(d.durableWrites, tid)
}

// track returns the undo state of a file whose range e is about to change, or nil if the change is
// not to be undone. path may be that of a descriptor in /proc.
func (d *Disk) track(st *unix.Stat_t, path string, e extent) *file {
	id := inodeOf(st)
	// A size or a page that is saved now may lack the synchronous write of another thread.
	for tid, w := range d.durableWrites {
		sharesPage := w.at/pageSize < pageCount(e.end) && e.at/pageSize < pageCount(w.end)
		if !e.durable && w.id == id && !d.undo.hasImage(id) && (sharesPage || w.end > st.Size) && isOpen(tid, w.fd) {
			d.undo.forget(id)
			return nil
		}
	}
	f, err := d.undo.track(st, path)
	if err != nil && err != unix.ENOENT { // ENOENT means that the process has exited
		if !d.containsPath(path) {
			path = currentName(path)
		}
		d.untrackFile(id, path, "cannot be read ("+err.Error()+")")
	}
	return f
}

// saveExtent saves the content that a write is about to replace. It does nothing if f is nil.
func (d *Disk) saveExtent(f *file, st *unix.Stat_t, e extent) {
	if f == nil {
		return
	}
	if !f.canSave(e.at, e.end) {
		d.undo.markAllDurable()
		return
	}
	if err := d.undo.savePages(f, e.at, e.end); err != nil {
		d.untrackFile(inodeOf(st), f.name(), "cannot be read ("+err.Error()+")")
		return
	}
	if e.at > st.Size {
		f.recordPartialPage(st.Size)
	}
}

// writeExtent returns the byte range that a call may write, given the offset and the flags of its
// descriptor. ok is false if the arguments are invalid.
func writeExtent(c *call, st *unix.Stat_t, at int64, flags int) (e extent, ok bool) {
	length := int64(c.args[2])
	var callFlags uint32
	switch c.nr {
	case unix.SYS_PWRITE64:
		at = int64(c.args[3])
	case unix.SYS_WRITEV, unix.SYS_PWRITEV, unix.SYS_PWRITEV2:
		length, ok = readLength(c.tid, c.args[1], c.args[2])
		if !ok {
			return e, false
		}
		// With an offset of -1, pwritev2 writes at the descriptor's offset.
		if c.nr != unix.SYS_WRITEV && int64(c.args[3]) >= 0 {
			at = int64(c.args[3])
		}
		if c.nr == unix.SYS_PWRITEV2 {
			callFlags = uint32(c.args[5])
		}
	case unix.SYS_SENDFILE:
		length = int64(min(c.args[3], transferMax))
	case unix.SYS_COPY_FILE_RANGE, unix.SYS_SPLICE:
		length = int64(min(c.args[4], transferMax))
		if c.args[3] != 0 && !readValue(c.tid, c.args[3], &at) {
			return e, false
		}
	case unix.SYS_IOCTL: // a clone may replace any part of the file
		at = 0
		length = st.Size
	}
	return newExtent(st, at, length, flags, callFlags)
}

// newExtent returns the extent of a write, given the flags of its descriptor and its own RWF flags.
// ok is false if the range is invalid.
func newExtent(st *unix.Stat_t, at, length int64, flags int, callFlags uint32) (e extent, ok bool) {
	if flags&unix.O_APPEND != 0 || callFlags&unix.RWF_APPEND != 0 {
		at = st.Size
	}
	durable := flags&(unix.O_SYNC|unix.O_DSYNC) != 0 || callFlags&(unix.RWF_SYNC|unix.RWF_DSYNC) != 0
	return extent{at: at, end: at + length, durable: durable}, at >= 0 && length >= 0
}

// resize sets the size of a file on behalf of the process, and reports whether it has done so.
// Otherwise the caller must leave the change to the kernel, and it is durable.
func (d *Disk) resize(st *unix.Stat_t, path string, size int64) (done bool) {
	if size < 0 {
		return false
	}
	if f := d.track(st, path, extent{at: size, end: st.Size}); f != nil {
		if err := d.undo.resize(f, size); err == nil {
			return true
		}
	}
	d.undo.forget(inodeOf(st))
	if size < st.Size {
		d.undo.commitJournal() // a truncation cannot be durable before earlier directory changes
	}
	return false
}

// allocate performs fallocate on behalf of the process, because the size change is known only after
// the call. If that fails, the kernel determines the result, and any change is durable.
func (d *Disk) allocate(st *unix.Stat_t, path string, mode uint32, at, length int64) verdict {
	if d.fault.OutOfSpace() && mode&unix.FALLOC_FL_PUNCH_HOLE == 0 {
		d.affectedCalls++
		return emulated(unix.ENOSPC)
	}
	f := d.track(st, path, extent{at: at, end: at + length})
	if f == nil || at < 0 || length <= 0 {
		return passThrough
	}
	if err := d.undo.allocate(f, st, mode, at, length); err != nil {
		d.undo.forget(inodeOf(st))
		d.undo.commitJournal()
		return passThrough
	}
	return emulated(nil)
}

// allocate is fallocate(2), and saves the content that it destroys. It fails if the change cannot
// be undone, such as one that moves the rest of the file.
func (u *undoLog) allocate(f *file, st *unix.Stat_t, mode uint32, at, length int64) error {
	if kind := mode &^ unix.FALLOC_FL_KEEP_SIZE; kind != 0 { // a plain allocation changes no content
		zeroes := kind == unix.FALLOC_FL_PUNCH_HOLE || kind == unix.FALLOC_FL_ZERO_RANGE
		if !zeroes {
			return unix.EOPNOTSUPP
		}
		if err := u.saveData(f, at, at+length); err != nil {
			return err
		}
	}
	w, err := f.openForWriting()
	if err != nil {
		return err
	}
	defer w.Close()
	if err := unix.Fallocate(int(w.Fd()), mode, at, length); err != nil {
		return err
	}
	if end := at + length; mode&unix.FALLOC_FL_KEEP_SIZE == 0 && end > f.nextSize {
		u.recordResize(f, st.Size, end)
	} else if pageCount(st.Size) == pageCount(f.nextSize) {
		u.recordResize(f, st.Size, st.Size) // the preallocated size is journaled
	}
	return nil
}
