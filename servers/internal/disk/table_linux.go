//go:build amd64 || arm64

package disk

import "golang.org/x/sys/unix"

// fdTable holds a copy of each data descriptor given to a process. A copy shares the file offset
// with the original and is the source for duplicates. A missing copy is harmless, but a stale one
// would keep the locks of a file that all processes have closed.
type fdTable struct {
	// data is the range that the filter intercepts.
	data fdRange
	// next is the number at which allocFD continues its search.
	next uint32
	// copies is keyed by the number of the descriptor in the process.
	copies map[uint32]fdCopy
}

// fdCopy is the supervisor's copy of a process's descriptor.
type fdCopy struct {
	// fd is the descriptor in this process.
	fd int
	// id detects that a process has another file under the same number, as it may after a fork.
	id inode
	// tid is the thread that received the original. A copy counts as stale once that thread no
	// longer has it.
	tid uint32
}

// copiesMax bounds the copies, which count against the open-file limit of this process.
const copiesMax = 256

// allocFD returns a descriptor number that is free in the process. Numbers are assigned
// round-robin, so that processes that share some descriptors, as after a fork, rarely have
// different files under one number.
func (t *fdTable) allocFD(tid uint32) (n uint32, err error) {
	// A full table is swept for stale copies, but not at every call.
	if len(t.copies) >= copiesMax && t.next%copiesMax == 0 {
		for n, kept := range t.copies {
			if !isOpen(kept.tid, n) {
				t.drop(n)
			}
		}
	}
	for range t.data.to - t.data.from {
		n = t.next
		t.next++
		if t.next == t.data.to {
			t.next = t.data.from
		}
		if _, taken := t.copies[n]; !taken && !isOpen(tid, n) {
			return n, nil
		}
	}
	return 0, unix.EMFILE
}

// drop closes the copy of descriptor n, if there is one.
func (t *fdTable) drop(n uint32) {
	if kept, ok := t.copies[n]; ok {
		unix.Close(kept.fd)
		delete(t.copies, n)
	}
}

// keep stores a copy of fd, which thread tid has received as descriptor n, if there is capacity.
func (t *fdTable) keep(tid, n uint32, fd int) {
	var st unix.Stat_t
	if len(t.copies) >= copiesMax || unix.Fstat(fd, &st) != nil {
		return
	}
	if copied, err := unix.FcntlInt(uintptr(fd), unix.F_DUPFD_CLOEXEC, 0); err == nil {
		t.copies[n] = fdCopy{fd: copied, id: inodeOf(&st), tid: tid}
	}
}

// dropFile closes the copies of all descriptors of a file.
func (t *fdTable) dropFile(id inode) {
	for n, kept := range t.copies {
		if kept.id == id {
			t.drop(n)
		}
	}
}

// intercepts reports whether the filter intercepts writes through descriptor n.
func (t *fdTable) intercepts(n uint32) bool { return n < firstNonStdFD || n >= t.data.from }

// position returns the offset and the flags of a thread's descriptor n, which refers to file id.
// They come from the copy if there is one, and otherwise from /proc.
func (t *fdTable) position(tid, n uint32, id inode) (offset int64, flags int, err error) {
	kept := t.copies[n]
	if kept.id != id {
		return fdPosition(tid, n)
	}
	offset, err = unix.Seek(kept.fd, 0, unix.SEEK_CUR)
	if err != nil {
		return offset, 0, err
	}
	flags, err = unix.FcntlInt(uintptr(kept.fd), unix.F_GETFL, 0)
	return offset, flags, err
}
