package invariants

import (
	"ordeal/world"
	"ordeal/world/phrase"
)

var checkMisdirected = newCheck("misdirected request executed",
	"A store rejects a request for the wrong region or epoch.")

// ReportMisdirected records that a region's leader executed a request that it should have rejected.
// The what argument describes the mismatch.
func (ob *Observer) ReportMisdirected(store world.NodeID, region uint64, what string) {
	ob.fail(checkMisdirected,
		untimedEvent("%s received a request for %s %s", phrase.Store(store), phrase.Region(region), what),
		ob.eventNow("the store executed the request instead of rejecting it"))
}
