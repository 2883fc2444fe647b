//go:build amd64 || arm64

package disk

import "golang.org/x/sys/unix"

// A full ext4 accepts a write as far as the file has blocks for it. The call then returns a short count,
// and only the next one fails with ENOSPC.

// statBlockSize is the unit of Stat_t.Blocks in bytes, regardless of the file system.
const statBlockSize = 512

// allocatedEnd returns the offset at which a write that starts at the given offset first needs a new
// block. f may be nil.
func allocatedEnd(st *unix.Stat_t, f *file, at int64) int64 {
	end := pageCount(st.Size) * pageSize
	// Within its size, only a sparse file needs new blocks, where the write reaches a hole.
	if st.Blocks*statBlockSize < st.Size && f != nil {
		if hole, err := unix.Seek(int(f.handle.Fd()), at, unix.SEEK_HOLE); err == nil && hole < st.Size {
			end = hole
		}
	}
	return max(at, end)
}

// writePart performs the part e of a write on behalf of the process, and returns its length. The call
// fails with ENOSPC if e is empty, or if the supervisor cannot perform it.
func (s *supervisor) writePart(c *call, st *unix.Stat_t, f *file, e extent) verdict {
	data := readData(c, e.end-e.at)
	if len(data) == 0 {
		return emulated(unix.ENOSPC)
	}
	// The duplicate shares its offset and its flags with the caller's descriptor.
	fd, err := fetchFD(c.tid, uint32(c.args[0]))
	if err != nil {
		return emulated(unix.ENOSPC)
	}
	defer unix.Close(fd)

	s.d.saveExtent(f, st, e)
	var n int
	if c.nr == unix.SYS_WRITE || c.nr == unix.SYS_WRITEV {
		n, err = unix.Write(fd, data)
	} else {
		n, err = unix.Pwrite(fd, data, e.at)
	}
	if err != nil { // O_DIRECT, for example, requires an aligned buffer
		return emulated(unix.ENOSPC)
	}
	if e.durable {
		s.d.undo.recordSync(span{id: inodeOf(st), at: e.at, end: e.end})
	}
	return verdict{kind: actionReturn, value: int64(n)}
}

// readData returns up to n bytes from the start of the data of a write. It returns none for a call that
// takes its data from another file.
func readData(c *call, n int64) (data []byte) {
	var iovecs []uint64 // each is an address and a length
	switch c.nr {
	case unix.SYS_WRITE, unix.SYS_PWRITE64:
		iovecs = c.args[1:3]
	case unix.SYS_WRITEV, unix.SYS_PWRITEV:
		iovecs = make([]uint64, 2*c.args[2]) // writeExtent has checked the number
		if !readValue(c.tid, c.args[1], iovecs) {
			return nil
		}
	}
	for ; len(iovecs) > 0 && int64(len(data)) < n; iovecs = iovecs[2:] {
		part := make([]byte, min(iovecs[1], uint64(n)-uint64(len(data))))
		if len(part) > 0 && readMemory(c.tid, iovecs[0], part) < len(part) {
			return nil
		}
		data = append(data, part...)
	}
	return data
}
