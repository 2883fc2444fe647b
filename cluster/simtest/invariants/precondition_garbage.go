package invariants

import (
	"cmp"
	"fmt"
	"slices"

	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/system/mvcc"
)

var checkGarbageScan = newCheck("garbage scan without its precondition",
	"A garbage scan starts at a transactional record, after all prewrites that may commit below its timestamp.")

// timestampChoice is a log entry with a one-phase or async commit.
type timestampChoice struct {
	// index is the position of the entry.
	index uint64
	// above is a timestamp that the commit exceeds, possibly by only one.
	above uint64
}

// watchGarbageScans checks each scan for garbage and old locks.
func (pc *preconditions) watchGarbageScans() {
	event.On(&pc.Appended, func(e event.Appended) {
		r := pc.replica(e.Store, e.Region)
		if r == nil || !r.store.Txn || e.Term != r.leaderTerm {
			return
		}
		r.choices = slices.DeleteFunc(r.choices, func(c timestampChoice) bool { return c.index <= r.applied.index })
		if ts := pc.decode(e.Payload, e.Hash).maxTS; ts != 0 {
			r.choices = append(r.choices, timestampChoice{index: e.Index, above: ts})
		}
	})
	event.On(&pc.GarbageScanned, func(e event.GarbageScanned) {
		if r := pc.replica(e.Store, e.Region.GetId()); r != nil {
			objection := cmp.Or(pc.objectToNewLeader(r), r.objectToGarbageScan(e.Request))
			pc.verify(checkGarbageScan, r, "scanned for garbage", objection)
		}
	})
}

// objectToGarbageScan returns the reason that the leader r must not start a scan, or "".
func (r *replica) objectToGarbageScan(req *ordealpb.CollectGarbageRequest) string {
	if !r.store.Txn {
		return "its data is not transactional"
	}
	if start := req.GetStartKey(); len(start) > 0 && !mvcc.IsEncodedKey(start) && !mvcc.IsRecord(start) {
		return fmt.Sprintf("start key %s is malformed", region.FormatKey(start))
	}
	for _, c := range r.choices {
		if c.index > r.applied.index && c.above < req.GetLocksUntil() {
			return fmt.Sprintf("entry %d, which may commit at timestamp %d, is not applied", c.index, c.above+1)
		}
	}
	return ""
}
