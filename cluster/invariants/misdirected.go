package invariants

import (
	"ordeal/internal/phrase"
	"ordeal/world"
)

var checkMisdirected = newCheck("misdirected request executed",
	"A store rejects a request for the wrong region or epoch.")

// ReportMisdirected records that a region's leader executed a request that it should have rejected.
// mismatch describes the discrepancy in the violation's message.
func (ob *Observer) ReportMisdirected(store world.NodeID, region uint64, mismatch string) {
	ob.fail(checkMisdirected,
		untimedEvent("%s received a request for %s %s", phrase.Store(store), phrase.Region(region), mismatch),
		ob.eventNow("the store executed the request instead of rejecting it"))
}
