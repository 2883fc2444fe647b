package simtest

import (
	"maps"
	"slices"

	"ordeal/world"
)

// forget drops the calls that waited in a lost store.
func (v *observer) forget(s world.NodeID) {
	delete(v.waiting, s)
}

// anyWaiting says whether a client's call waits in any store.
func (v *observer) anyWaiting() bool {
	//tidy:maporder any one will do
	for _, n := range v.waiting {
		if n > 0 {
			return true
		}
	}
	return false
}

// checkAnswered checks that no call is forgotten, at a time when none should be waiting.
func (v *observer) checkAnswered() {
	for _, s := range slices.Sorted(maps.Keys(v.waiting)) {
		v.inv.Queue(s, "client calls that are never answered", v.waiting[s], 0)
	}
}
