//go:build amd64 || arm64

package disk

import "golang.org/x/sys/unix"

// table holds a copy of each data descriptor given to a process. A copy shares the file offset with
// the original and is the source for duplicates. A missing copy is harmless, but a stale one would
// keep the locks of a file that all processes have closed.
type table struct {
	data span
	next uint32
	held map[uint32]held
}

type held struct {
	fd  int
	id  inode
	tid uint32
}

// sweepFrom is the number of copies at which stale ones are swept.
const sweepFrom = 256

// number returns a descriptor number that is free in the process. Numbers are assigned round-robin,
// so that processes that share some descriptors, as after a fork, rarely have different files under
// one number.
func (t *table) number(tid uint32) (n uint32, ok bool) {
	if len(t.held) >= sweepFrom {
		t.sweep()
	}
	for range t.data.to - t.data.from {
		n = t.next
		if t.next++; t.next == t.data.to {
			t.next = t.data.from
		}
		if _, taken := t.held[n]; !taken && !isOpen(tid, n) {
			return n, true
		}
	}
	return 0, false
}

func (t *table) sweep() {
	for n, h := range t.held {
		if !isOpen(h.tid, n) {
			t.drop(n)
		}
	}
}

func (t *table) put(n uint32, h held) {
	t.drop(n)
	t.held[n] = h
}

func (t *table) drop(n uint32) {
	if h, ok := t.held[n]; ok {
		unix.Close(h.fd)
		delete(t.held, n)
	}
}

func (t *table) clear() {
	for n := range t.held {
		t.drop(n)
	}
}
