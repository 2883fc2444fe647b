package workloads

import "ordeal/workloads/internal/keyspace"

// register gets, puts, compares and swaps, and deletes a few hot keys in different regions. It
// finds the most bugs, because many clients read keys that others are writing. Each key must be
// linearizable. A client needs only get and put, and other calls are made only if it has them.
func register(c *Ctx) {
	r := &registerClient{hotSet: c.newHotSet("/r")}
	c.loop(r.step)
}

type registerClient struct {
	hotSet
	// currentSlot is the slot that a reader uses.
	currentSlot int
	// readsLeft is the number of reads before a reader chooses another slot.
	readsLeft int
}

// registerWrites is the write mix of register. The other operations read the hot key.
var registerWrites = writeMix{put: 30, cas: 13, compareAndDelete: 6, delete: 1, mismatchPct: 25}

const (
	// registerRetiredPct is the percentage of operations that read a retired key.
	registerRetiredPct = 2
	// A reader stays on one key for fewer than 2^registerStayLog reads.
	registerStayLog = 10
	// registerColdPct is the percentage of operations that go to a random region, if there are too
	// many regions for the hot keys to reach most of them. These operations wake hibernating
	// regions.
	registerColdPct = 20
)

// step performs one operation on a hot key or, with many regions, sometimes on a cold one.
func (r *registerClient) step() {
	if r.grid == keyspace.Fine && r.percent(registerColdPct) {
		bucket := r.Rand.IntN(int(r.grid))
		// The client does not track cold keys, and assumes that they are absent.
		r.doOperation(r.grid.ColdKey(bucket), new(absent))
		return
	}
	slot := r.chooseSlot(len(r.slots))
	key, last := r.use(slot)
	r.doOperation(key, last)
}

// chooseSlot chooses the next key. A reader stays on one key for a while. If it switched
// constantly, it would soon block on an unavailable part of the cluster and miss the stale reads of
// a deposed leader.
func (r *registerClient) chooseSlot(slots int) int {
	if !r.isReadOnly() {
		return r.Rand.IntN(slots)
	}
	if r.readsLeft == 0 {
		r.currentSlot = r.Rand.IntN(slots)
		r.readsLeft = 1 << r.Rand.IntN(registerStayLog)
	}
	r.readsLeft--
	return r.currentSlot
}

// doOperation performs one operation on key, and stores the key's resulting state in *last.
func (r *registerClient) doOperation(key string, last *keyState) {
	roll := r.roll()
	if roll.selects(registerRetiredPct) && !r.isReadOnly() && len(r.Keys.retired) > 0 {
		r.getRetired()
		return
	}
	r.writeOrGet(roll, registerWrites, key, last)
}
