package invariants

import (
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/phrase"
)

var checkReporter = newCheck("region reported by a non-member",
	"Only a current member of a region reports it to PD.")

func init() { register(watchReporters) }

// watchReporters checks that the descriptor in each heartbeat has a peer on the sending store. A
// leader can outlast its own removal, and PD would take its heartbeat for that of the region's
// leader.
func watchReporters(ob *Observer) {
	event.On(&ob.RegionReported, func(e event.RegionReported) {
		ob.countCheck(checkReporter)
		if region.FindPeer(e.Region, uint64(e.Store)) == nil {
			ob.fail(checkReporter,
				untimedEvent("%s was leader of %s and was removed from it",
					phrase.Store(e.Store), phrase.Region(e.Region.GetId())),
				ob.eventNow("the store sent PD a heartbeat for that region"))
		}
	})
}
