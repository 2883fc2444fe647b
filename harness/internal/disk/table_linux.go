//go:build amd64 || arm64

package disk

import "golang.org/x/sys/unix"

// table has a copy of each descriptor of the data that processes were given. It shares the position in the file with
// theirs, and it is what a duplicate is made of. A copy that is missing costs little; one too many would keep the
// locks of a file that everybody else has closed.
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

// sweepFrom is the number of copies from which those are looked for that no process has any more.
const sweepFrom = 256

// number returns one that is free in the process. Numbers are not used again soon, so that processes which share some
// of them, as after a fork, seldom have different files under the same one.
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
