//go:build amd64 || arm64

package disk

import (
	"fmt"
	"os"
	"slices"

	"golang.org/x/sys/unix"
)

var passThrough = verdict{kind: proceeds}

// done returns the verdict for a call that was executed on behalf of the kernel.
func done(err error) verdict {
	if err == nil {
		return verdict{kind: isDone}
	}
	e, ok := err.(unix.Errno)
	if !ok {
		e = unix.EIO
	}
	return verdict{kind: isDone, errno: e}
}

// decide decides how to handle a call. d.mu must be held.
func (w *watch) decide(c *call) verdict {
	fd := uint32(c.args[0])
	switch c.nr {
	case unix.SYS_WRITE, unix.SYS_PWRITE64, unix.SYS_WRITEV, unix.SYS_PWRITEV, unix.SYS_PWRITEV2,
		unix.SYS_FTRUNCATE, unix.SYS_FALLOCATE:
		return w.change(c, fd)
	case unix.SYS_FSYNC, unix.SYS_FDATASYNC:
		return w.syncs(c.tid, fd)
	case unix.SYS_SYNC, unix.SYS_SYNCFS:
		return w.powered(verdict{kind: syncs, sync: everything})
	case unix.SYS_MSYNC:
		return w.powered(verdict{kind: syncsFirst, sync: mappings})
	case unix.SYS_OPENAT:
		return w.opens(c)
	case unix.SYS_CLOSE, unix.SYS_FLOCK:
		w.open.drop(fd)
	case unix.SYS_FCNTL:
		if c.args[1] == unix.F_DUPFD || c.args[1] == unix.F_DUPFD_CLOEXEC {
			return w.duplicates(c, fd, c.args[1] == unix.F_DUPFD_CLOEXEC)
		}
		w.open.drop(fd) // the file is about to be locked
	case unix.SYS_DUP:
		return w.duplicates(c, fd, false)
	case unix.SYS_DUP3:
		if to := uint32(c.args[1]); to >= standard && to < w.open.data.from {
			w.d.note(fmt.Sprintf("a process duplicated a data file to descriptor %d; writes through it are not intercepted", to))
		}
	case unix.SYS_MMAP:
		w.maps(c.tid, uint32(c.args[4]))
	default:
		return w.names(c)
	}
	return passThrough
}

// powered returns v, or a verdict that blocks the call if the power is cut.
func (w *watch) powered(v verdict) verdict {
	if w.d.off {
		return verdict{kind: hangs}
	}
	return v
}

// data returns the status of the file that a descriptor refers to, and whether it is in the data
// directory.
func (w *watch) data(tid, fd uint32) (st unix.Stat_t, ok bool) {
	name := fdFile(tid, fd)
	if unix.Stat(name, &st) != nil {
		return st, false
	}
	if kind := st.Mode & unix.S_IFMT; kind != unix.S_IFREG && kind != unix.S_IFDIR {
		return st, false
	}
	id := inodeOf(&st)
	if w.d.undo.files[id] != nil || w.open.held[fd].id == id {
		return st, true
	}
	path, err := os.Readlink(name)
	return st, err == nil && (path == w.d.real || w.d.holds(path))
}

func (w *watch) syncs(tid, fd uint32) verdict {
	st, ok := w.data(tid, fd)
	if !ok {
		return passThrough
	}
	w.d.counts.Syncs++
	if w.d.trap != nil && !w.d.off {
		if path, err := os.Readlink(fdFile(tid, fd)); err == nil && w.d.triggers(false, path) {
			return verdict{kind: hangs}
		}
	}
	return w.powered(verdict{kind: syncs, sync: inodeOf(&st)})
}

// opens opens a data file on behalf of the process and assigns it a descriptor in the range that
// the filter intercepts.
func (w *watch) opens(c *call) verdict {
	d, flags := w.d, int(int32(c.args[2]))
	path, ok := d.path(c.tid, c.args[0], c.args[1])
	if !ok || flags&unix.O_PATH != 0 {
		return passThrough
	}
	if flags&unix.O_TMPFILE == unix.O_TMPFILE {
		return done(unix.EOPNOTSUPP) // programs fall back to a named file
	}
	var st unix.Stat_t
	err := unix.Stat(path, &st)
	if err == nil && st.Mode&unix.S_IFMT != unix.S_IFREG || err != nil && unix.Lstat(path, &st) == nil {
		return passThrough // a directory, device or dangling link
	}
	if d.off {
		return verdict{kind: hangs}
	}
	d.counts.Opens++
	fd, err := d.open(path, flags, uint32(c.args[3]), c.tid)
	if err != nil {
		return done(err)
	}
	return w.give(c, fd, flags&unix.O_CLOEXEC != 0)
}

// give responds with a data descriptor and takes ownership of fd.
func (w *watch) give(c *call, fd int, closeOnExec bool) verdict {
	var st unix.Stat_t
	if err := unix.Fstat(fd, &st); err != nil {
		unix.Close(fd)
		return done(err)
	}
	n, ok := w.open.number(c.tid)
	if !ok {
		unix.Close(fd)
		return done(unix.EMFILE)
	}
	// Register it before responding, because the process may close it immediately.
	w.open.put(n, held{fd, inodeOf(&st), c.tid})
	if e := w.l.give(c, fd, n, closeOnExec); e != 0 {
		w.open.drop(n)
		return done(e)
	}
	return verdict{kind: responded}
}

func (w *watch) duplicates(c *call, fd uint32, closeOnExec bool) verdict {
	h, ok := w.open.held[fd]
	if !ok {
		w.d.note("a process duplicated a locked or inherited descriptor; writes through the copy are not intercepted")
		return passThrough
	}
	copied, err := unix.FcntlInt(uintptr(h.fd), unix.F_DUPFD_CLOEXEC, 0)
	if err != nil {
		return done(err)
	}
	return w.give(c, copied, closeOnExec)
}

// maps records that a file is memory-mapped, so its writes cannot be intercepted.
func (w *watch) maps(tid, fd uint32) {
	st, ok := w.data(tid, fd)
	if !ok {
		return
	}
	w.d.undo.exempt(inodeOf(&st))
	path, _ := os.Readlink(fdFile(tid, fd))
	w.d.note(path + " is written through memory (mmap), which is not intercepted; these writes survive a power loss")
}

func (d *Disk) note(text string) {
	if len(d.notes) < notesMax {
		if slices.Contains(d.notes, text) {
			return
		}
		d.notes = append(d.notes, text)
	}
}
