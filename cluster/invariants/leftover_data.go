package invariants

import (
	"strings"

	"ordeal/world"
)

var checkStray = property("leftover data on a store", inStore+" (clean-up)", "system/store/confchange_apply.go:destroyWithData",
	"A store keeps nothing that belongs to none of its peers.").follows()

// LeftoverData: a store of a cluster at rest has something that belongs to none of its peers. Whoever gets that key, or that
// region, next would find it.
func (v *Observer) LeftoverData(store world.NodeID, what string) {
	component, file := checkStray.Component, checkStray.File
	if strings.Contains(what, "whose log goes from") {
		component, file = inLog, "raft/log.go:compact"
	} else if strings.Contains(what, "that nobody reads") {
		component, file = inReplicas, "system/store/snapsend.go:endSending"
	}
	v.failIn(component, file, checkStray,
		earlier("store %d no longer needs %s", store, what),
		v.eventNow("it has not deleted that when the cluster is idle"))
}
