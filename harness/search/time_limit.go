package search

import (
	"context"
	"errors"
	"time"
)

// A search starts no run after the time of -for. Cases, shrinking and the comparison with a base may go on for a
// while, but the whole command must end within twice that time.

// overtimePercent is the share of -for by which that work may exceed it. The rest is left for the check of the
// setup, and for the reports.
const overtimePercent = 60

// errTimeIsUp is the cause of a context that -for has ended.
var errTimeIsUp = errors.New("-for has run out")

// deadline returns the time at which all work of the search must end. There is none unless the user has set -for.
func (s *search) deadline() (_ time.Time, isSet bool) {
	return s.began.Add(s.For + s.For/100*overtimePercent), s.For > 0 && !s.TestsEachWorkload
}

// untilDeadline returns a context that ends at the deadline.
func (s *search) untilDeadline(ctx context.Context) (context.Context, context.CancelFunc) {
	if deadline, isSet := s.deadline(); isSet {
		return context.WithDeadlineCause(ctx, deadline, errTimeIsUp)
	}
	return context.WithCancel(ctx)
}

// affordable returns a budget of processor time, or less if the time until the deadline must suffice for that many
// equal parts. Parts seldom keep all processors busy, so it counts on one.
func (s *search) affordable(budget time.Duration, parts int) time.Duration {
	if deadline, isSet := s.deadline(); isSet {
		return min(budget, max(0, time.Until(deadline)/time.Duration(parts)).Truncate(time.Second))
	}
	return budget
}
