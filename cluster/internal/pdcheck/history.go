package pdcheck

import (
	"fmt"
	"slices"
	"time"

	"ordeal/pd/schedule"
	"ordeal/world"
)

// moveBackAfter is the time after which balancing may return a region to a store that it left.
const moveBackAfter = time.Minute

// endedOperator is an operator with its outcome.
type endedOperator struct {
	*operator
	outcome schedule.Outcome
	// at is the time at which the operator ended.
	at world.Time
}

// recordEnd remembers an operator for as long as PD does.
func (l *leader) recordEnd(o *operator, outcome schedule.Outcome) {
	l.ended = append(l.ended, endedOperator{operator: o, outcome: outcome, at: l.now})
	l.ended = l.ended[max(0, len(l.ended)-schedule.HistoryMax):]
}

// isRolledBack reports whether o is a merge whose source r has been prepared and then released.
func (o *operator) isRolledBack(r *regionState) bool {
	return hasStep[schedule.MergeInto](o) && r.version() > o.origin.version()+1
}

// repetitionProblem checks o against the earlier operators of its region. It must not repeat a
// failed merge or reverse a move too soon, and needs more time than a predecessor that expired.
func (l *leader) repetitionProblem(o *operator) string {
	timeout := l.cfg.OperatorTimeout
	for _, e := range l.ended {
		if e.Region != o.Region {
			continue
		}
		age := l.now.Sub(e.at)
		if o.is(schedule.KindMerge) && e.isRolledBack(o.origin) && age <= l.cfg.OperatorTimeout {
			return fmt.Sprintf("a merge was rolled back only %v ago", age)
		}
		if e.Kind != o.Kind {
			continue
		}
		justFinished := e.outcome == schedule.OutcomeFinished && age <= moveBackAfter
		reverses := len(o.added) == 1 && slices.Contains(e.removed, o.added[0].GetStoreId())
		if o.is(schedule.KindBalanceRegion) && reverses && justFinished {
			return fmt.Sprintf("it reverses a move that finished only %v ago", age)
		}
		timeout = l.cfg.OperatorTimeout
		if e.outcome == schedule.OutcomeExpired {
			timeout = min(2*e.Timeout, schedule.TimeoutFactorMax*timeout)
		}
	}
	if o.Timeout != timeout {
		return fmt.Sprintf("its timeout is %v instead of %v", o.Timeout, timeout)
	}
	return ""
}
