package cases

import (
	"fmt"
	"time"

	"ordeal/nemesis"
)

// progress describes the runs so far, and the time until the answer if no run fails. workers is the
// number of attempts that are performed at a time.
func (q *inquiry) progress(workers int) string {
	failures := q.failures + q.original.failures
	left := describeTimeLeft(q.timeLeft(workers))
	if q.Rate.Failures == 0 { // no number of passes is enough
		return fmt.Sprintf("%d of %d attempts made, %d failed; %s", q.attempts, q.attemptsMax, failures, left)
	}
	passes := min(q.passes, q.needed) + min(q.original.passes, q.originalsNeeded())
	text := fmt.Sprintf("%d of %d runs passed, %d failed", passes, q.needed+q.originalsNeeded(), failures)
	if idle := q.attempts - q.passes - q.failures; idle > 0 {
		text += fmt.Sprintf(", %d tested nothing", idle)
	}
	return text + "; " + left
}

// timeLeft estimates the duration of the remaining runs from that of the earlier ones.
func (q *inquiry) timeLeft(workers int) time.Duration {
	attempts := min(q.attemptsUntil(q.needed), float64(q.attemptsMax-q.attempts))
	if len(q.changes.Weakened) > 0 { // see isOver
		attempts = min(attempts, float64(serialAttempts-q.attempts))
	}
	if q.spent > 0 {
		attempts = min(attempts, float64(q.attempts)*float64(q.costMax()-q.spent)/float64(q.spent))
	}
	if q.Wall {
		workers = 1
	}
	left := q.durationOf(max(0, attempts) / float64(max(1, workers)))
	if attempts >= q.attemptsUntil(q.needed) {
		left += q.original.durationOf(q.original.attemptsUntil(q.originalsNeeded()))
	}
	return left
}

// attemptsUntil estimates the number of further runs until the given number have passed.
func (t *tally) attemptsUntil(passes int) float64 {
	return float64(max(0, passes-t.passes)) * float64(t.attempts+1) / float64(t.passes+1)
}

// durationOf estimates the duration of further runs, one after another.
func (t *tally) durationOf(runs float64) time.Duration {
	return time.Duration(runs * t.wallS / float64(max(1, t.attempts)) * float64(time.Second))
}

// describeTimeLeft returns a phrase such as "about 3 minutes left".
func describeTimeLeft(left time.Duration) string {
	unit, name := time.Second, "second"
	if left >= 2*time.Minute {
		unit, name = time.Minute, "minute"
	}
	return "about " + nemesis.Plural(max(1, int(left.Round(unit)/unit)), name) + " left"
}
