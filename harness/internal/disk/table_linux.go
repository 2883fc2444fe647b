//go:build amd64 || arm64

package disk

import "golang.org/x/sys/unix"

// fdTable holds a copy of each data descriptor given to a process. A copy shares the file offset with
// the original and is the source for duplicates. A missing copy is harmless, but a stale one would
// keep the locks of a file that all processes have closed.
type fdTable struct {
	data   fdRange
	next   uint32
	copies map[uint32]fdCopy
}

type fdCopy struct {
	fd  int
	id  inode
	tid uint32
}

// sweepThreshold is the number of copies at which stale ones are swept.
const sweepThreshold = 256

// allocFD returns a descriptor number that is free in the process. Numbers are assigned round-robin,
// so that processes that share some descriptors, as after a fork, rarely have different files under
// one number.
func (t *fdTable) allocFD(tid uint32) (n uint32, err error) {
	if len(t.copies) >= sweepThreshold {
		for n, h := range t.copies {
			if !isOpen(h.tid, n) {
				t.drop(n)
			}
		}
	}
	for range t.data.to - t.data.from {
		n = t.next
		if t.next++; t.next == t.data.to {
			t.next = t.data.from
		}
		if _, taken := t.copies[n]; !taken && !isOpen(tid, n) {
			return n, nil
		}
	}
	return 0, unix.EMFILE
}

func (t *fdTable) drop(n uint32) {
	if h, ok := t.copies[n]; ok {
		unix.Close(h.fd)
		delete(t.copies, n)
	}
}
