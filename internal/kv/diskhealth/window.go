package diskhealth

import (
	"time"

	"ordeal/world"
)

const (
	// hiccupPeriods is the length of a hiccup. The operations that end within that many consecutive
	// periods never make a disk slow.
	hiccupPeriods = 3
	// delayMax bounds the delay that is recorded for one operation. The time over which that delay
	// counts is bounded too, by hiccupPeriods. A paused process or a jump of its clock would
	// otherwise outweigh the rest of the window.
	delayMax = time.Second
	// observedPeriodsMin is the time for which a disk must have been observed before its delay is known.
	observedPeriodsMin = 2
)

// tally sums the observations of some time.
type tally struct {
	// observed is the time during which the disk was in use, with at least a tick for each use.
	observed time.Duration
	// integral is the integral of the delay over that time, in square microseconds.
	integral int64
}

// integrate returns the integral of a constant delay over a time, in square microseconds.
func integrate(delay, over time.Duration) int64 { return delay.Microseconds() * over.Microseconds() }

// average is the inverse of integrate.
func average(integral int64, over time.Duration) time.Duration {
	return time.Duration(integral/max(1, over.Microseconds())) * time.Microsecond
}

// window holds the delays of a disk in the last WindowPeriods periods.
type window struct {
	// tick and period are the lengths of a tick and of a period.
	tick   time.Duration
	period time.Duration

	// lastTick is the node's time at the last tick.
	lastTick world.Time
	// elapsed is the window's own clock, which advances at each tick and ignores large jumps.
	elapsed time.Duration
	// periodStart and recordedAt are the values of elapsed at the start of the current period, and
	// at the last observation.
	periodStart time.Duration
	recordedAt  time.Duration

	// current is the tally of the current period.
	current tally
	// past holds the tallies of the completed periods, oldest first.
	past [WindowPeriods]tally
	// meanDelay is the mean delay in the observed time of those periods, or 0 if it is unknown.
	meanDelay time.Duration
	// excess is the integral by which the recent delays have exceeded NoticeableDelay. A longer operation
	// keeps it positive for longer, but at most for one window.
	excess int64
}

// length returns the length of the window.
func (w *window) length() time.Duration { return WindowPeriods * w.period }

// advance moves the clock to a tick. A node that waits for its disk may have skipped some ticks.
func (w *window) advance(now world.Time) {
	step := min(max(now.Sub(w.lastTick), w.tick), hiccupPeriods*w.period)
	w.lastTick = now
	w.elapsed += step
	w.excess = max(0, w.excess-integrate(NoticeableDelay, step))
}

// record adds the longest operation that has ended in this tick. No time counts twice, although the
// operations of different ticks may overlap.
func (w *window) record(wait time.Duration) {
	covered := max(w.tick, min(wait, w.elapsed-w.recordedAt, hiccupPeriods*w.period))
	integral := integrate(min(wait, delayMax), covered)
	w.recordedAt = w.elapsed
	w.current.observed += covered
	w.current.integral += integral
	if wait > NoticeableDelay {
		w.excess = min(w.excess+integral, integrate(NoticeableDelay, w.length()))
	}
}

// isPeriodOver reports whether endPeriod is due.
func (w *window) isPeriodOver() bool { return w.elapsed-w.periodStart >= w.period }

// endPeriod replaces the oldest period with the current one.
func (w *window) endPeriod() {
	copy(w.past[:], w.past[1:])
	w.past[WindowPeriods-1] = w.current
	w.current = tally{}
	w.periodStart = w.elapsed

	w.meanDelay = 0
	if total := sum(w.past[:]); total.observed >= observedPeriodsMin*w.period {
		w.meanDelay = max(time.Microsecond, average(total.integral, total.observed))
	}
}

// sustainedDelay returns a lower bound of meanDelay. It omits the worst hiccup, and assumes that the
// disk was fast whenever it was not observed.
func (w *window) sustainedDelay() time.Duration {
	var worst int64
	for end := hiccupPeriods; end <= WindowPeriods; end++ {
		worst = max(worst, sum(w.past[end-hiccupPeriods:end]).integral)
	}
	total := sum(w.past[:])
	return average(total.integral-worst, max(total.observed, w.length()))
}

// sum adds tallies.
func sum(tallies []tally) (total tally) {
	for _, t := range tallies {
		total.observed += t.observed
		total.integral += t.integral
	}
	return total
}
