package invariants

import (
	"ordeal/internal/event"
	"ordeal/internal/phrase"
	"ordeal/world"
)

var (
	checkLimits = newCheck("limit exceeded",
		"Every queue, batch and rate of a node stays within the setting that bounds it.")
	checkQueues = newCheck("queue exceeds its bound",
		"Raft logs are compacted, and no request stays pending in a quiescent cluster.").markSecondary()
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
			ob.eventNow("%s has %d %s, but %s allows %d", subject, e.Value, e.Limit.Quantity, e.Limit.Setting, e.Bound))
	})
}

// CheckQueue checks the length n of a node's queue, which only an observer can measure, against a
// bound. name is a plural noun phrase for its elements.
func (ob *Observer) CheckQueue(store world.NodeID, name string, n, bound uint64) {
	ob.countCheck(checkQueues)
	if n > bound {
		ob.fail(checkQueues,
			untimedEvent("a queue of %s grew", phrase.Store(store)).asDetail(),
			ob.eventNow("%s has %d %s, but the bound is %d", phrase.Store(store), n, name, bound))
	}
}
