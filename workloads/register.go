package workloads

import (
	"context"
	"fmt"

	"ordeal/checker"
)

// register works on a few hot keys in different regions. Checkers find most in it: many clients read what others are
// writing.
func register(c *Ctx) {
	r := &registerClient{hotSet: c.newHotSet("/r")}
	c.loop(r.step)
}

type registerClient struct {
	hotSet
	// at is the slot of a reader for the next stay operations.
	at, stay int
}

// visitKey is a key that is used now and then, in any part of the key space.
func (g grid) visitKey(bucket int) string { return g.key(bucket, "/v") }

// registerWrites are the writes of a client of register. The other operations read the hot key.
var registerWrites = writeMix{put: 30, cas: 13, compareAndDelete: 6, delete: 1, wrong: 25}

const (
	// registerRetiredPct is the percentage of operations that read a retired key.
	registerRetiredPct = 2
	// registerStayLog bounds the reads for which a reader stays at a key: less than 2 to the power of it.
	registerStayLog = 10
	// registerVisitPct is how many operations go to any region, if there are so many that hot keys never reach most
	// of them. A visit wakes a hibernating region.
	registerVisitPct = 20
	// In a store with revisions, registerPastPct percent of the operations are followed by one on a
	// revision at most registerPastMax back. One in registerCompactEvery of those is a compaction.
	registerPastPct, registerPastMax, registerCompactEvery = 10, 50, 30
)

func (r *registerClient) step() {
	if r.grid == fine && r.Rand.IntN(100) < registerVisitPct {
		r.act(r.grid.visitKey(r.Rand.IntN(int(r.grid))), new(nothing))
		return
	}
	r.act(r.use(r.slot(len(r.slots))))
}

// slot chooses the next key. A reader stays at one for a while: if it changed keys all the time, it would soon wait
// for a part of the cluster that does not answer, and miss the stale answers of a deposed leader.
func (r *registerClient) slot(slots int) int {
	if !r.reads() {
		return r.Rand.IntN(slots)
	}
	if r.stay == 0 {
		r.at, r.stay = r.Rand.IntN(slots), 1<<r.Rand.IntN(registerStayLog)
	}
	r.stay--
	return r.at
}

// act makes one operation, and updates *last, the client's knowledge of the key.
func (r *registerClient) act(key string, last *keyState) {
	d := r.roll()
	if d.in(registerRetiredPct) && !r.reads() && len(r.Keys.retired) > 0 {
		r.getRetired()
	} else if r.reads() || !r.tryWrite(d, registerWrites, key, last) {
		*last = r.get(key)
	}
	if at := r.place(); at != nil && at.Revision > 0 && r.Rand.IntN(100) < registerPastPct {
		r.revisit(key, max(1, at.Revision-r.Rand.Int64N(registerPastMax)))
	}
}

// revisit reads a key at a past revision, or compacts the store up to that revision. A refused read
// is recorded as failed, since faults and the store itself may compact too.
func (c *Ctx) revisit(key string, revision int64) {
	if c.Rand.IntN(registerCompactEvery) == 0 {
		op := c.Rec.Begin(checker.Op{Kind: checker.Compact, Value: fmt.Sprint(revision)}, c.Proc.Now())
		c.endAs(op, write(c, func(ctx context.Context, kv Revisions) error { return kv.Compact(ctx, revision) }))
		return
	}
	op := c.begin(checker.Op{Kind: checker.GetAt, Key: key, Value: fmt.Sprint(revision)})
	v, err := request(c, reading, func(ctx context.Context, kv Revisions) (Value, error) { return kv.GetAt(ctx, key, revision) })
	op.Found, op.Read = v.Found, short(v.Value)
	c.end(op, err)
}

// neverWritten is a value that no client writes.
const neverWritten = "none"

// guess returns what a compare expects of a key: its last known state, or in some percent of the cases something
// else. An unknown key is expected to be absent, since most are unknown when they are new.
func (c *Ctx) guess(last keyState, wrongPct int) keyState {
	switch {
	case c.Rand.IntN(100) >= wrongPct:
		return last
	case last.found && c.Rand.IntN(2) == 0:
		return nothing
	default:
		return present(neverWritten)
	}
}
