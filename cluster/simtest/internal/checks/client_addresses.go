package checks

import (
	"ordeal/cluster/simtest/internal/state"
	"ordeal/world"
)

var checkAddresses = state.NewCheck("client keeps an outdated address",
	"A client whose calls to a store keep failing asks PD for the store's address again.")

// outdatedCallsMax is the number of calls that a client may send to a former address of a store without
// trying to look the store up.
const outdatedCallsMax = 16

// CheckOutdatedCalls is called with the number of such calls, after each of them. Only the first
// violation is reported.
func (cs *Clients) CheckOutdatedCalls(store world.NodeID, calls int) {
	cs.CountChecks(checkAddresses, 1)
	if calls <= outdatedCallsMax || cs.keepsAddress {
		return
	}
	cs.keepsAddress = true
	cs.Violate(checkAddresses, "a client has sent %d calls to a former address of s%d, "+
		"and has not asked PD for the current one", calls, store)
}
