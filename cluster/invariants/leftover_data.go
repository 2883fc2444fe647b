package invariants

import "ordeal/world"

var checkStray = property("leftover data on a store",
	"A store keeps no data that belongs to none of its peers.").follows()

// LeftoverData records that a store of a quiescent cluster holds data that belongs to none of its
// peers. The next peer to own that key or region would see the stale data.
func (v *Observer) LeftoverData(store world.NodeID, what string) {
	v.fail(checkStray,
		earlier("store %d no longer needs %s", store, what),
		v.eventNow("it has not deleted it although the cluster is quiescent"))
}
