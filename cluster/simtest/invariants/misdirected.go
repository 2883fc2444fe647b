package invariants

import (
	"ordeal/internal/phrase"
	"ordeal/world"
)

var checkMisdirected = newCheck("misdirected request executed",
	"A store rejects a request for the wrong region or epoch.")

// CheckMisdirected checks the response of a region's leader to a request that it must reject.
// mismatch describes the discrepancy in the violation's message.
func (ob *Observer) CheckMisdirected(store world.NodeID, region uint64, mismatch string, executed bool) {
	ob.countCheck(checkMisdirected)
	if !executed {
		return
	}
	ob.fail(checkMisdirected,
		untimedEvent("%s received a request for %s %s", phrase.Store(store), phrase.Region(region), mismatch),
		ob.eventNow("the store executed the request instead of rejecting it"))
}
