package invariants

import (
	"github.com/cespare/xxhash/v2"

	"ordeal/checker"
	"ordeal/internal/event"
)

// A client that does not know what has become of a write must not ask for it again, and a store must not say that
// nothing has when something may have. Either mistake has an effect twice, which a history shows only if somebody
// else writes in between, and somebody reads behind that. The logs of regions show it at once: workloads write no
// value twice.

var checkOnce = property("write applied twice",
	"An operation takes effect once, however often its outcome was in doubt.")

// writesMax is how many of the newest writes are remembered.
const writesMax = 1 << 16

// effect is where a value was written: by the entry of a region's log.
type effect struct {
	region, index uint64
}

// writes are the newest writes, by the hash of key and value.
type writes struct {
	by map[uint64]effect
	// ring has the hashes, the oldest at next once it is full.
	ring []uint64
	next int
}

// put returns what is known of a write, or remembers that it is at.
func (w *writes) put(hash uint64, at effect) effect {
	if known, ok := w.by[hash]; ok {
		return known
	}
	if w.by == nil {
		w.by = map[uint64]effect{}
	}
	if len(w.ring) < writesMax {
		w.ring = append(w.ring, hash)
	} else {
		delete(w.by, w.ring[w.next])
		w.ring[w.next] = hash
		w.next = (w.next + 1) % writesMax
	}
	w.by[hash] = at
	return at
}

func watchAppliedOnce(v *Observer) {
	var known writes
	transactional := false // their commands may be repeated
	v.TxnApplied.On(func(event.TxnApplied) { transactional = true })
	v.Wrote.On(func(e event.Wrote) {
		if len(e.Value) == 0 || transactional {
			return // that one is written more than once
		}
		at := effect{e.Region, e.Index}
		v.countCheck(checkOnce)
		if first := known.put(31*xxhash.Sum64(e.Key)+xxhash.Sum64(e.Value), at); first != at {
			v.fail(checkOnce,
				earlier("the entry at %d of region %d wrote %s", first.index, first.region, checker.KeyName(string(e.Key))),
				v.eventNow("the entry at %d of region %d wrote the same value again: a client, or store %d, has repeated a "+
					"write that had taken effect", e.Index, e.Region, e.Store))
		}
	})
}
