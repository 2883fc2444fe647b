package checker

import (
	"math/bits"
	"slices"

	"github.com/cespare/xxhash/v2"
)

// interner assigns numbers to strings, starting at 1, in order of first occurrence. It uses an
// open-addressing table instead of a map, because entries are never deleted, their number is known
// in advance, and the table is reused for each key.
type interner struct {
	// slots holds the upper 32 bits of a string's hash, followed by its number. 0 marks a free
	// slot.
	slots []uint64
	// names maps each number to its string. names[0] is empty.
	names []string
	// recent caches the numbers of recently seen strings by hash, and is small enough for the CPU
	// cache. An entry may be stale, so it must be checked against names.
	recent [recentSize]uint32
}

const recentSize = 1 << 12

// reset removes all strings and reserves capacity for the given number.
func (n *interner) reset(capacity int) {
	size := 1 << bits.Len(uint(max(capacity+capacity/2, 8)))
	if cap(n.slots) < size {
		n.slots = make([]uint64, size)
	} else {
		n.slots = n.slots[:size]
		clear(n.slots)
	}
	clear(n.names)
	n.names = append(slices.Grow(n.names[:0], capacity+1), "")
}

// number returns the number of s, assigning the next one if s is new.
func (n *interner) number(s string) uint32 {
	h := xxhash.Sum64String(s)
	recent := &n.recent[h%recentSize]
	if id := *recent; id > 0 && int(id) < len(n.names) && n.names[id] == s {
		return id
	}
	*recent = n.find(s, h)
	return *recent
}

func (n *interner) find(s string, h uint64) uint32 {
	mask := uint64(len(n.slots) - 1)
	for i := h & mask; ; i = (i + 1) & mask {
		e := n.slots[i]
		if e == 0 {
			return n.add(s, h, i)
		}
		if e>>32 == h>>32 && n.names[uint32(e)] == s {
			return uint32(e)
		}
	}
}

func (n *interner) add(s string, h, slot uint64) uint32 {
	id := uint32(len(n.names))
	n.names = append(n.names, s)
	n.slots[slot] = h>>32<<32 | uint64(id)
	if 4*len(n.names) > 3*len(n.slots) {
		n.grow()
	}
	return id
}

func (n *interner) grow() {
	n.slots = make([]uint64, 2*len(n.slots))
	mask := uint64(len(n.slots) - 1)
	for id, s := range n.names[1:] {
		h := xxhash.Sum64String(s)
		i := h & mask
		for n.slots[i] != 0 {
			i = (i + 1) & mask
		}
		n.slots[i] = h>>32<<32 | uint64(id+1)
	}
}
