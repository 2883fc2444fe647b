package invariants

import (
	"ordeal/internal/event"
	"ordeal/world"
)

var checkQueues = property("queue exceeds its bound",
	"Every queue in a store is bounded.").follows()

func watchQueues(v *Observer) {
	v.Load.On(func(e event.Load) {
		v.Queue(e.Store, "client requests", e.Requests, e.RequestsMax)
		v.Queue(e.Store, "bytes of client requests", e.Bytes, e.BytesMax)
		v.Queue(e.Store, "barriers", e.Barriers, e.BarriersMax)
		v.Queue(e.Store, "requests to PD", e.PDCalls, e.PDCallsMax)
		v.Queue(e.Store, "early vote requests", e.Votes, e.VotesMax)
	})
}

// Queue checks that the length n of a store's queue, named by what, does not exceed bound.
func (v *Observer) Queue(store world.NodeID, what string, n, bound uint64) {
	v.countCheck(checkQueues)
	if n > bound {
		v.fail(checkQueues,
			earlier("a queue of store %d grew: %s", store, what),
			v.eventNow("its length is %d, and its bound is %d", n, bound))
	}
}
