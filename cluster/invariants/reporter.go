package invariants

import (
	"ordeal/internal/event"
	"ordeal/internal/proto/region"
)

var checkReporter = newCheck("region reported by a non-member",
	"Only a current member of a region reports it to PD.")

func watchReporters(v *Observer) {
	v.RegionReported.On(func(e event.RegionReported) {
		v.countCheck(checkReporter)
		if region.FindPeer(e.Region, uint64(e.Store)) == nil {
			v.fail(checkReporter, untimedEvent("store %d was leader of region %d and was removed from it", e.Store, e.Region.GetId()),
				v.eventNow("the store sent PD a heartbeat for that region"))
		}
	})
}
