package invariants

import "ordeal/world"

var checkStray = property("leftover data on a store",
	"A store keeps nothing that belongs to none of its peers.").follows()

// LeftoverData: a store of a cluster at rest has something that belongs to none of its peers. Whoever gets that key, or that
// region, next would find it.
func (v *Observer) LeftoverData(store world.NodeID, what string) {
	v.fail(checkStray,
		earlier("store %d no longer needs %s", store, what),
		v.eventNow("it has not deleted that when the cluster is idle"))
}
