package pd

import (
	"ordeal/internal/coverage"
	"ordeal/internal/event"
	"ordeal/pd/schedule"
)

// state is an index into States.
type state uint8

const (
	stateTookOver state = iota
	stateReserved
	stateDeposedReply
	stateSnapshot
	stateStaleReport
	stateEvicted
	stateOperatorCanceled
	stateOperatorExpired
)

// States are the notable states that a PD member can reach.
var States = []coverage.State{
	stateTookOver:         {Name: "pd-took-over", About: "a new leader took over a bootstrapped cluster"},
	stateReserved:         {Name: "pd-promised", About: "the PD leader reserved more IDs or timestamps in the log"},
	stateDeposedReply:     {Name: "pd-deposed-reply", About: "a deposed leader withheld pending responses"},
	stateSnapshot:         {Name: "pd-snapshot", About: "a lagging member received a snapshot"},
	stateStaleReport:      {Name: "pd-stale-report", About: "a region heartbeat was rejected as stale"},
	stateEvicted:          {Name: "pd-evicted", About: "a region heartbeat evicted overlapping regions"},
	stateOperatorCanceled: {Name: "pd-operator-cancelled", About: "an operator became stale or was replaced"},
	stateOperatorExpired:  {Name: "pd-operator-expired", About: "an operator timed out"},
}

// recordState publishes a coverage state. region is the affected region, or 0.
func (r *replica) recordState(st state, region uint64) {
	r.cfg.Events.Reached.Publish(event.Reached{Store: r.id(), State: States[st].Name, Region: region})
}

// recordOperatorEnd records the coverage state of an operator that expired or was canceled.
func (r *replica) recordOperatorEnd(e schedule.OperatorRecord) {
	if e.Operator == nil {
		return
	}
	switch e.Outcome {
	case schedule.OutcomeExpired:
		r.recordState(stateOperatorExpired, e.Operator.Region)
	case schedule.OutcomeCanceled:
		r.recordState(stateOperatorCanceled, e.Operator.Region)
	}
}
