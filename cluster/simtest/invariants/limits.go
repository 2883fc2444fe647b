package invariants

import (
	"ordeal/internal/kv/event"
	"ordeal/internal/phrase"
	"ordeal/world"
)

var (
	checkLimits = newCheck("limit exceeded",
		"Every queue, batch and rate of a node stays within the setting that bounds it.")
	checkPending = newCheck("request stays pending",
		"Once its clients have left, a quiescent cluster completes or drops all of their requests.").markSecondary()
)

func init() { register(watchLimits) }

// watchLimits compares each of event.Limits with its bound.
func watchLimits(ob *Observer) {
	event.On(&ob.Measured, func(e event.Measured) {
		ob.countCheck(checkLimits)
		if e.Value <= e.Bound {
			return
		}
		subject := phrase.Store(e.Store)
		if e.Region != 0 {
			subject = phrase.Format("in %s, %s", phrase.Region(e.Region), subject)
		}
		ob.fail(checkLimits,
			untimedEvent("%s limits the %s", e.Limit.Setting, e.Limit.Quantity).asDetail(),
			ob.eventNow("%s has %d %s, but the limit that follows from %s is %d",
				subject, e.Value, e.Limit.Quantity, e.Limit.Setting, e.Bound))
	})
}

// CheckPending checks the number of requests that a node of a quiescent cluster still holds.
func (ob *Observer) CheckPending(node world.NodeID, requests uint64) {
	ob.countCheck(checkPending)
	if requests > 0 {
		ob.fail(checkPending,
			untimedEvent("all clients have finished").asDetail(),
			ob.eventNow("%s has %s without a response, want 0", phrase.Store(node), phrase.Plural(requests, "request")))
	}
}
