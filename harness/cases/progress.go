package cases

import (
	"fmt"
	"time"

	"ordeal/internal/phrase"
)

// progress describes the runs so far, and the time until the answer if no run fails. workers is the
// number of attempts that are performed at a time.
func (v *verification) progress(workers int) string {
	failures := v.failures + v.original.failures
	left := describeTimeLeft(v.timeLeft(workers))
	if v.Rate.Failures == 0 { // no number of passes is enough
		return fmt.Sprintf("%d of %d attempts made, %d failed; %s", v.attempts, v.attemptsMax, failures, left)
	}
	passes := min(v.passes, v.needed) + min(v.original.passes, v.originalsNeeded())
	text := fmt.Sprintf("%d of %d runs passed, %d failed", passes, v.needed+v.originalsNeeded(), failures)
	if idle := v.attempts - v.passes - v.failures; idle > 0 {
		text += fmt.Sprintf(", %d tested nothing", idle)
	}
	return text + "; " + left
}

// timeLeft estimates the duration of the remaining runs from that of the earlier ones.
func (v *verification) timeLeft(workers int) time.Duration {
	attempts := min(v.attemptsUntil(v.needed), float64(v.attemptsMax-v.attempts))
	if len(v.changes.Weakened) > 0 { // see isOver
		attempts = min(attempts, float64(serialAttempts-v.attempts))
	}
	if v.spent > 0 {
		attempts = min(attempts, float64(v.attempts)*float64(v.costMax()-v.spent)/float64(v.spent))
	}
	if v.Wall {
		workers = 1
	}
	left := v.durationOf(max(0, attempts) / float64(max(1, workers)))
	if attempts >= v.attemptsUntil(v.needed) {
		left += v.original.durationOf(v.original.attemptsUntil(v.originalsNeeded()))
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
	return "about " + phrase.Plural(max(1, int(left.Round(unit)/unit)), name) + " left"
}
