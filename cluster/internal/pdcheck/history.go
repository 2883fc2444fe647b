package pdcheck

import (
	"fmt"
	"slices"
	"time"

	"ordeal/internal/xslices"
	"ordeal/pd/schedule"
	"ordeal/world"
)

// moveBackAfter is the time after which balancing may return a region to a store that it left.
const moveBackAfter = time.Minute

// After failuresMax failures in a row, work that can wait pauses for failureBackoff.
const failuresMax, failureBackoff = 3, 5 * time.Second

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

// endedOn returns the operators of a region that PD remembers, oldest first.
func (l *leader) endedOn(id uint64) []endedOperator {
	return xslices.Filter(l.ended, func(e endedOperator) bool { return e.Region == id })
}

// repetitionProblem checks o against the earlier operators of its region. It must not repeat a
// failed merge, reverse a move, or retry optional work that keeps failing, too soon.
func (l *leader) repetitionProblem(o *operator) string {
	balancers := []schedule.Kind{schedule.KindBalanceRegion, schedule.KindHotRegion}
	failures := 0 // the latest operators of the same kind that have not finished
	var sinceFailure time.Duration
	for _, e := range l.endedOn(o.Region) {
		age := l.now.Sub(e.at)
		justFinished := e.outcome == schedule.OutcomeFinished && age <= moveBackAfter
		reverses := len(o.added) == 1 && slices.Contains(e.removed, o.added[0].GetStoreId())
		switch {
		case o.is(schedule.KindMerge) && e.isRolledBack(o.origin) && age <= l.cfg.OperatorTimeout:
			return fmt.Sprintf("a merge was rolled back only %v ago", age)
		case o.is(balancers...) && e.is(balancers...) && reverses && justFinished:
			return fmt.Sprintf("it reverses a move that finished only %v ago", age)
		case e.Kind == o.Kind && e.outcome == schedule.OutcomeFinished:
			failures = 0
		case e.Kind == o.Kind:
			failures++
			sinceFailure = age
		}
	}
	canWait := o.is(balancers...) || o.is(schedule.KindBalanceLeader, schedule.KindIsolation, schedule.KindMerge)
	if canWait && failures >= failuresMax && sinceFailure < failureBackoff {
		return fmt.Sprintf("%d such operators have failed in a row, the last only %v ago", failures, sinceFailure)
	}
	return ""
}

// timeoutProblem checks that o has the usual timeout, or more time than a predecessor that expired.
func (l *leader) timeoutProblem(o *operator) string {
	timeout := l.cfg.OperatorTimeout
	earlier := xslices.Filter(l.endedOn(o.Region), func(e endedOperator) bool { return e.Kind == o.Kind })
	if n := len(earlier); n > 0 && earlier[n-1].outcome == schedule.OutcomeExpired {
		timeout = min(2*earlier[n-1].Timeout, schedule.TimeoutFactorMax*timeout)
	}
	return difference("its timeout", o.Timeout, timeout)
}
