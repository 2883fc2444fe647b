package pd

import (
	"ordeal/internal/kv/coverage"
	"ordeal/internal/kv/event"
)

// States lists the states of a PD member that faults can wait for.
var States coverage.Table

var (
	stateLeaderElected = States.Declare("pd-leader-elected",
		"a new leader took over a bootstrapped cluster")
	stateBoundReserved = States.Declare("pd-reserved",
		"the PD leader reserved more IDs or timestamps in the log")
	stateOperatorCanceled = States.Declare("pd-operator-canceled",
		"an operator became stale or was replaced")
	stateHandedOverForSlowDisk = States.Declare("pd-handed-over-for-slow-disk",
		"the PD leader began to hand over to a member whose disk is much faster")
)

// recordState publishes a coverage state. region is the affected region, or 0.
func (r *replica) recordState(st coverage.State, region uint64) {
	event.Publish(&r.cfg.Events.Reached, event.Reached{Store: r.id(), State: st.Name, Region: region})
}
