package invariants

import (
	"ordeal/world"
)

var checkRefusal = property("misdirected request executed",
	"A store rejects a request for the wrong region or epoch.")

// Misdirected records that a region's leader executed a request that it should have rejected. The
// what argument describes the mismatch.
func (v *Observer) Misdirected(store world.NodeID, region uint64, what string) {
	v.fail(checkRefusal,
		earlier("store %d received a request for region %d %s", store, region, what),
		v.eventNow("it executed the request instead of rejecting it"))
}
