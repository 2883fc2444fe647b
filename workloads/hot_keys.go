package workloads

import (
	"fmt"

	"ordeal/internal/xrand"
	"ordeal/workloads/internal/keyspace"
)

// hotSet is a client's view of the hot keys. Each slot holds one key at a time, which is retired
// after rotateAfter operations by all clients and replaced by the slot's next generation.
type hotSet struct {
	*Ctx
	grid keyspace.Grid
	// dir is the part of the keys that names the workload, such as "/r".
	dir string
	// slots has one element for each of Knobs.HotKeys.
	slots []hotSlot
	// rotateAfter is the number of operations in one generation of a slot.
	rotateAfter int
	// members returns the keys that are retired with a slot's key. If it is nil, only the key
	// itself is retired.
	members func(key string) []string
	// tagged is set if keys start with a hash tag, which all generations of a slot share.
	tagged bool
	// oneTag gives all slots the same hash tag.
	oneTag bool
}

// hotSlot is the last state that a client observed in one generation of a slot.
type hotSlot struct {
	generation int
	last       keyState
}

// newHotSet returns hot keys under dir, whose states are unknown.
func (c *Ctx) newHotSet(dir string) hotSet {
	k := c.Knobs.withDefaults()
	return hotSet{
		Ctx:         c,
		grid:        keyspace.GridFor(k.Regions),
		dir:         dir,
		slots:       make([]hotSlot, k.HotKeys),
		rotateAfter: k.RotateAfter,
		tagged:      hasHashTags(c.Client),
	}
}

// key returns the key of a slot's generation, with its hash tag.
func (h *hotSet) key(slot, generation int) string {
	key := h.grid.HotKey(h.dir, slot, len(h.slots), generation)
	switch {
	case !h.tagged:
		return key
	case h.oneTag:
		return hashTag(0) + key
	}
	return hashTag(slot) + key
}

// hashTag returns the i-th hash tag. The first hundred sort by their index.
func hashTag(i int) string { return fmt.Sprintf("{%02d}", i) }

// use counts an operation on slot i. It returns the slot's key and a pointer to the state in which
// this client last saw the key. The caller updates that state.
func (h *hotSet) use(i int) (key string, last *keyState) {
	generation, rotated := h.Keys.advance(i, len(h.slots), h.rotateAfter)
	// Only the client that causes a rotation retires the old key, so that it is retired once.
	if rotated {
		old := []string{h.key(i, generation-1)}
		if h.members != nil {
			old = h.members(old[0])
		}
		h.Keys.retire(old...)
	}
	if h.slots[i].generation != generation {
		h.slots[i] = hotSlot{generation: generation}
	}
	return h.key(i, generation), &h.slots[i].last
}

func (h *hotSet) useRandom() (key string, last *keyState) {
	i := h.Rand.IntN(len(h.slots))
	return h.use(i)
}

// getRetired reads a random retired key. There must be one.
func (c *Ctx) getRetired() {
	key := xrand.Pick(c.Rand, c.Keys.retired...)
	c.get(key)
}

// writeMix holds the shares of single-key writes, in percent of all operations.
type writeMix struct {
	put              int
	cas              int
	compareAndDelete int
	// delete is the share of unconditional deletes, which should be low; see CompareAndDeleter.
	delete int
	// mismatchPct is the percentage of compare-and-swaps that expect a value that is believed to be
	// wrong.
	mismatchPct int
}

// tryWrite performs the write that the roll selects from the mix m, and stores the key's
// resulting state in *last. It returns false if the roll selects no write, or if the selected write
// is not possible.
func (c *Ctx) tryWrite(roll *opRoll, m writeMix, key string, last *keyState) bool {
	switch {
	case roll.selects(m.put):
		*last = c.replace(key, *last)
	case roll.selects(m.cas):
		expect := c.chooseExpected(*last, m.mismatchPct)
		*last = c.cas(key, expect, c.value())
	case roll.selects(m.compareAndDelete) && last.found && c.canCompareAndDelete():
		*last = c.remove(key, last.value)
	case roll.selects(m.delete) && !c.isChained(key):
		*last = c.delete(key)
	default:
		return false
	}
	return true
}

// writeOrGet is like tryWrite, but reads the key if the client is read-only or performs no write.
func (c *Ctx) writeOrGet(roll *opRoll, m writeMix, key string, last *keyState) {
	if !c.isReadOnly() && c.tryWrite(roll, m, key, last) {
		return
	}
	*last = c.get(key)
}

const neverWritten = "none"

// chooseExpected returns the expected state for a conditional write: the last known state or, in
// mismatchPct percent of the cases, a different one. An unknown key is expected to be absent, since
// most unknown keys are new.
func (c *Ctx) chooseExpected(last keyState, mismatchPct int) keyState {
	switch {
	case !c.percent(mismatchPct):
		return last
	case last.found && xrand.OneIn(c.Rand, 2):
		return absent
	default:
		return present(neverWritten)
	}
}
