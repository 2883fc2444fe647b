package invariants

import (
	"ordeal/internal/event"
	"ordeal/internal/phrase"
	"ordeal/world"
)

var checkQueues = newCheck("queue exceeds its bound",
	"Every queue in a store is bounded.").markSecondary()

func init() { register(watchQueues) }

// watchQueues checks the queue lengths that a store reports against the bounds that it reports with
// them.
func watchQueues(ob *Observer) {
	event.On(&ob.Load, func(e event.Load) {
		ob.CheckQueue(e.Store, "client requests", e.Requests, e.RequestsMax)
		ob.CheckQueue(e.Store, "bytes of client requests", e.Bytes, e.BytesMax)
		ob.CheckQueue(e.Store, "barriers", e.Barriers, e.BarriersMax)
		ob.CheckQueue(e.Store, "requests to PD", e.PDCalls, e.PDCallsMax)
		ob.CheckQueue(e.Store, "early vote requests", e.Votes, e.VotesMax)
		ob.CheckQueue(e.Store, "incoming snapshots", e.Snapshots, e.SnapshotsMax)
	})
	event.On(&ob.ReadReceived, func(e event.ReadReceived) {
		ob.CheckQueue(e.Store, "unconfirmed reads of one region", e.Waiting, e.WaitingMax)
	})
	event.On(&ob.RequestStarted, func(e event.RequestStarted) {
		ob.CheckQueue(e.Store, "client requests for one region", e.Pending, e.PendingMax)
	})
}

// CheckQueue checks that the length n of a store's queue does not exceed the given bound. name
// names the queue.
func (ob *Observer) CheckQueue(store world.NodeID, name string, n, bound uint64) {
	ob.countCheck(checkQueues)
	if n > bound {
		ob.fail(checkQueues,
			untimedEvent("a queue of %s grew: %s", phrase.Store(store), name),
			ob.eventNow("the queue has length %d, which exceeds its bound of %d", n, bound))
	}
}
