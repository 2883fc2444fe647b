package invariants

import (
	"github.com/cespare/xxhash/v2"

	"ordeal/checker"
	"ordeal/internal/kv/event"
	"ordeal/internal/phrase"
)

// A client must not retry a write whose outcome is unknown, and a store must not report a write as
// not executed if it may have been executed. Either bug applies a write twice. A history reveals
// the duplicate only if another client writes in between and a later read observes the result. The
// region logs reveal the duplicate immediately, because workloads never write the same value twice.

var checkAppliedOnce = newCheck("write applied twice",
	"An operation takes effect at most once, even if its outcome was unknown to the client.")

// writesMax is the number of recent writes that are remembered.
const writesMax = 1 << 16

// writeLocation identifies the log entry that wrote a value.
type writeLocation struct {
	// region is the region whose log holds the entry.
	region uint64
	// index is the entry's index. All replicas report a write at the same location.
	index uint64
}

func init() { register(watchAppliedOnce) }

// watchAppliedOnce checks that no two log entries write the same value to the same key. It checks
// only clusters that serve the raw API.
func watchAppliedOnce(ob *Observer) {
	known := map[uint64]writeLocation{} // the most recent writes, by the hash of key and value
	var order []uint64                  // the keys of known, oldest first
	transactional := false              // transactional commands may be retried
	event.On(&ob.TxnApplied, func(event.TxnApplied) { transactional = true })
	event.On(&ob.Wrote, func(e event.Wrote) {
		if len(e.Value) == 0 || transactional || ob.ValuesRepeat {
			return // such values can be written more than once
		}
		location := writeLocation{region: e.Region, index: e.Index}
		ob.countCheck(checkAppliedOnce)
		// The factor distinguishes a pair from one whose key and value are swapped.
		hash := 31*xxhash.Sum64(e.Key) + xxhash.Sum64(e.Value)
		first, repeated := known[hash]
		if !repeated {
			known[hash] = location
			order = append(order, hash)
			if len(order) > writesMax {
				delete(known, order[0])
				order = order[1:]
			}
			return
		}
		if first != location {
			ob.fail(checkAppliedOnce,
				untimedEvent("entry %d of %s wrote %s",
					first.index, phrase.Region(first.region), checker.KeyName(string(e.Key))),
				ob.eventNow("entry %d of %s wrote the same value again: a client or %s repeated a "+
					"write that had taken effect", e.Index, phrase.Region(e.Region), phrase.Store(e.Store)))
		}
	})
}
