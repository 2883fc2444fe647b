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
func (in *interner) reset(capacity int) {
	size := 1 << bits.Len(uint(max(capacity+capacity/2, 8)))
	if cap(in.slots) < size {
		in.slots = make([]uint64, size)
	} else {
		in.slots = in.slots[:size]
		clear(in.slots)
	}
	clear(in.names)
	in.names = append(slices.Grow(in.names[:0], capacity+1), "")
}

// intern returns the number of s, assigning the next one if s is new.
func (in *interner) intern(s string) uint32 {
	h := xxhash.Sum64String(s)
	recent := &in.recent[h%recentSize]
	if id := *recent; id > 0 && int(id) < len(in.names) && in.names[id] == s {
		return id
	}
	*recent = in.find(s, h)
	return *recent
}

func (in *interner) find(s string, h uint64) uint32 {
	mask := uint64(len(in.slots) - 1)
	for i := h & mask; ; i = (i + 1) & mask {
		e := in.slots[i]
		if e == 0 {
			return in.add(s, h, i)
		}
		if e>>32 == h>>32 && in.names[uint32(e)] == s {
			return uint32(e)
		}
	}
}

func (in *interner) add(s string, h, slot uint64) uint32 {
	id := uint32(len(in.names))
	in.names = append(in.names, s)
	in.slots[slot] = h>>32<<32 | uint64(id)
	if 4*len(in.names) > 3*len(in.slots) {
		in.grow()
	}
	return id
}

func (in *interner) grow() {
	in.slots = make([]uint64, 2*len(in.slots))
	mask := uint64(len(in.slots) - 1)
	for id, s := range in.names[1:] {
		h := xxhash.Sum64String(s)
		i := h & mask
		for in.slots[i] != 0 {
			i = (i + 1) & mask
		}
		in.slots[i] = h>>32<<32 | uint64(id+1)
	}
}
