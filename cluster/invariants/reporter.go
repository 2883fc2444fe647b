package invariants

import (
	"ordeal/internal/event"
	"ordeal/internal/proto/region"
)

var checkReporter = property("region reported by a non-member",
	"The placement driver hears of a region from one of its peers: who was removed from it keeps silent.")

func watchReporters(v *Observer) {
	v.RegionReported.On(func(e event.RegionReported) {
		v.countCheck(checkReporter)
		if region.FindPeer(e.Region, uint64(e.Store)) == nil {
			v.fail(checkReporter, earlier("store %d was removed from region %d, and led it", e.Store, e.Region.GetId()),
				v.eventNow("it sent PD a heartbeat for that region"))
		}
	})
}
