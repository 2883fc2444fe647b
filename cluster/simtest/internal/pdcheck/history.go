package pdcheck

import (
	"ordeal/internal/xslices"
	"ordeal/pd/schedule"
)

// endedOperator is an operator with its outcome.
type endedOperator struct {
	*operator
	outcome schedule.Outcome
}

// recordEnd remembers an operator for as long as PD does.
func (l *leader) recordEnd(o *operator, outcome schedule.Outcome) {
	l.ended = append(l.ended, endedOperator{operator: o, outcome: outcome})
	l.ended = l.ended[max(0, len(l.ended)-schedule.HistoryMax):]
}

// endedOn returns the operators of a region that PD remembers, oldest first.
func (l *leader) endedOn(id uint64) []endedOperator {
	return xslices.Filter(l.ended, func(e endedOperator) bool { return e.Region == id })
}
