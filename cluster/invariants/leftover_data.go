package invariants

import "ordeal/world"

var checkLeftoverData = newCheck("leftover data on a store",
	"A store keeps only data that belongs to one of its peers.").markSecondary()

// LeftoverData records that a store in a quiescent cluster holds data that belongs to none of its
// peers. The next peer to own that key or region would see the stale data.
func (ob *Observer) LeftoverData(store world.NodeID, what string) {
	ob.fail(checkLeftoverData,
		untimedEvent("store %d no longer needs %s", store, what),
		ob.eventNow("the store has not deleted the data, although the cluster is quiescent"))
}
