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

// recentSize is the number of entries in interner.recent, which then takes 16 KiB.
const recentSize = 1 << 12

// initialKeys is the initial capacity of an interner of keys, whose number is not known in advance.
const initialKeys = 64

// slotsMin is the smallest capacity for which an interner reserves slots.
const slotsMin = 8

// hashMask selects the bits of a hash that a slot stores.
const hashMask uint64 = 0xffffffff << 32

// reset removes all strings and reserves capacity for the given number.
func (in *interner) reset(capacity int) {
	// The size is a power of two, so that a mask selects the slot, and leaves a third of the slots
	// free.
	size := 1 << bits.Len(uint(max(capacity+capacity/2, slotsMin)))
	in.slots = slices.Grow(in.slots[:0], size)[:size]
	clear(in.slots)
	clear(in.names)
	in.names = slices.Grow(in.names[:0], capacity+1)
	in.names = append(in.names, "")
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

// find is like intern, given the hash of s, but bypasses the cache.
func (in *interner) find(s string, h uint64) uint32 {
	mask := uint64(len(in.slots) - 1)
	i := h & mask
	for ; in.slots[i] != 0; i = (i + 1) & mask {
		if e := in.slots[i]; e&hashMask == h&hashMask && in.names[uint32(e)] == s {
			return uint32(e)
		}
	}
	id := uint32(len(in.names))
	in.names = append(in.names, s)
	in.slots[i] = h&hashMask | uint64(id)
	if 4*len(in.names) > 3*len(in.slots) { // more than three quarters full
		in.grow()
	}
	return id
}

// grow doubles the table. Inserting the strings again in the same order preserves their numbers.
func (in *interner) grow() {
	all := in.names
	in.names = all[:1]
	in.slots = make([]uint64, 2*len(in.slots))
	for _, name := range all[1:] {
		in.find(name, xxhash.Sum64String(name))
	}
}
