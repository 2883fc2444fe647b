package invariants

import (
	"slices"

	"ordeal/internal/kv/event"
	"ordeal/internal/phrase"
	"ordeal/world"
)

// A delayed response may reach a store that has since restarted. The store must not mistake it for
// the response to a new request, so request IDs must be unique across restarts. Such a delayed
// response is rare, so this invariant checks the IDs directly.

var checkRequestID = newCheck("request ID reused after a restart",
	"A store never mistakes the response to a request from before its restart for the response to a new one.")

// incarnationsMax is the number of recent incarnations that are remembered per store.
const incarnationsMax = 64

// requestIDRange is the range of consecutive request IDs that one incarnation of a store used.
// Both ends are inclusive.
type requestIDRange struct {
	first uint64
	last  uint64
}

func init() { register(watchPDRequests) }

// watchPDRequests checks that the first ID of each incarnation lies outside the ranges of the
// earlier ones.
func watchPDRequests(ob *Observer) {
	all := map[world.NodeID][]requestIDRange{} // one range per incarnation
	event.On(&ob.PDRequestSent, func(e event.PDRequestSent) {
		ob.countCheck(checkRequestID)
		ranges := all[e.Store]
		// An ID that does not follow the previous one starts the range of a new incarnation.
		if n := len(ranges); n > 0 && ranges[n-1].last+1 == e.ID {
			ranges[n-1].last = e.ID
			return
		}
		if slices.ContainsFunc(ranges, func(q requestIDRange) bool { return q.first <= e.ID && e.ID <= q.last }) {
			ob.fail(checkRequestID,
				untimedEvent("%s sent PD a request with ID %d and restarted", phrase.Store(e.Store), e.ID),
				ob.eventNow("the store reused the ID for a new request, "+
					"so it would accept a late response to the old request"))
		}
		all[e.Store] = appendBounded(ranges, requestIDRange{first: e.ID, last: e.ID}, incarnationsMax)
	})
}
