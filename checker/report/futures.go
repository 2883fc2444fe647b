package report

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"ordeal/checker"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// A Future is a run that equals a failed one up to a time, and then has other random choices, and none of the
// later faults.
type Future struct {
	// At is that time.
	At world.Time `json:"at_ns"`
	// Fails is set if the run has had the same failure nevertheless, or another new one.
	Fails bool `json:"fails"`
	// AtOtherTime is set if that failure is more than SameFailureWithin away from the original one.
	AtOtherTime bool `json:"at_other_time,omitempty"`
}

// SameFailureWithin is the distance in time up to which two failures count as one occurrence of a bug.
const SameFailureWithin = 50 * time.Millisecond

// Futures shows when a failure became inevitable.
type Futures struct {
	// FailedAt is the time of the failure. It is later than that of any future.
	FailedAt world.Time `json:"failed_at_ns"`
	// Tried lists the futures, in any order.
	Tried []Future `json:"tried"`
	// Recurs is set if the bug needs no particular event, so that every future fails sooner or later. Only
	// the futures that have the same occurrence then count as failed.
	Recurs bool `json:"recurs,omitempty"`
}

// CountSameOccurrence sets Recurs, and lets the futures that have failed at another time count as escapes.
func (f *Futures) CountSameOccurrence() {
	f.Recurs = true
	for i, future := range f.Tried {
		f.Tried[i] = Future{At: future.At, Fails: future.Fails && !future.AtOtherTime}
	}
}

// NoReturn returns the times between which the point of no return lies. from is that of the latest future that
// has escaped the failure, or 0 if none has. to is that of the next future, or else FailedAt.
func (f *Futures) NoReturn() (from, to world.Time) {
	for _, future := range f.Tried {
		if !future.Fails {
			from = max(from, future.At)
		}
	}
	to = f.FailedAt
	for _, future := range f.Tried {
		if future.At > from {
			to = min(to, future.At)
		}
	}
	return from, to
}

// String returns a sentence about the point of no return, without a capital and a period.
func (f *Futures) String() string {
	if from, _ := f.NoReturn(); f.Recurs && from != 0 {
		return f.describePoint() + "; earlier futures failed too, but at other times"
	}
	return f.describePoint()
}

// describePoint is like String, but ignores Recurs.
func (f *Futures) describePoint() string {
	from, to := f.NoReturn()
	later := xslices.Count(f.Tried, func(future Future) bool { return future.At >= to })
	switch {
	case from == 0:
		return fmt.Sprintf("none; all %s failed, the earliest from %s", plural(later, "other future"), checker.Clock(to))
	case later == 0:
		return fmt.Sprintf("after %s, just before the failure", checker.Clock(from))
	}
	return fmt.Sprintf("between %s and %s, %.3f s before the failure; %s from then on failed",
		checker.Clock(from), checker.Clock(to), f.FailedAt.Sub(to).Seconds(), describeAll(later))
}

// describeAll returns a phrase such as "all 4 other futures".
func describeAll(futures int) string {
	if futures == 1 {
		return "the one other future"
	}
	return fmt.Sprintf("all %d other futures", futures)
}

// A plateau is a period in which the failure is estimated to have one probability.
type plateau struct {
	// from and to are the times of its first and its last future.
	from, to world.Time
	// failures of its futures have failed.
	failures, futures int
}

func (p plateau) probability() float64 { return float64(p.failures) / float64(p.futures) }

// plateaus returns the rising step function that fits the futures best. It pools adjacent violators (Ayer et
// al., "An Empirical Distribution Function for Sampling with Incomplete Information", 1955).
func (f *Futures) plateaus() (all []plateau) {
	byTime := func(a, b Future) int { return cmp.Compare(a.At, b.At) }
	// At one time, the failures come first, so that all futures of that time are pooled.
	sorted := slices.Concat(
		xslices.Filter(f.Tried, func(future Future) bool { return future.Fails }),
		xslices.Filter(f.Tried, func(future Future) bool { return !future.Fails }))
	slices.SortStableFunc(sorted, byTime)
	for _, future := range append(sorted, Future{At: f.FailedAt, Fails: true}) {
		next := plateau{from: future.At, to: future.At, futures: 1}
		if future.Fails {
			next.failures = 1
		}
		for len(all) > 0 && all[len(all)-1].probability() >= next.probability() {
			last := all[len(all)-1]
			all = all[:len(all)-1]
			next = plateau{last.from, next.to, last.failures + next.failures, last.futures + next.futures}
		}
		all = append(all, next)
	}
	return all
}

// The chart's dimensions, in pixels.
const (
	chartWidth, chartHeight = 760, 190
	chartLeft, chartRight   = 48, 730
	chartTop, chartBottom   = 26, 146
	// dotSpacing separates the dots of futures with the same time and result.
	dotSpacing = 7
)

const (
	// jumpMin is the smallest rise of the probability that is marked. Smaller ones are mostly noise.
	jumpMin = 0.3
	// jumpCausesMax bounds the faults and actions that are listed for a jump.
	jumpCausesMax = 4
	// nearestS is the distance from the failure at which the logarithmic time axis ends, in seconds.
	nearestS = 0.001
)

// futuresChart draws the probability of the failure over time.
type futuresChart struct {
	*Futures
	Width, Height, Left, Right, Top, Bottom int
	// Line is the path of the probability.
	Line  string
	Dots  []futureDot
	Ticks []chartTick
	Jumps []jump
}

// futureDot is one future in the chart.
type futureDot struct {
	Future
	X, Y int
}

// chartTick is a label of the time axis.
type chartTick struct {
	X    int
	Text string
}

// A jump is a period in which the failure became much more likely.
type jump struct {
	// Number counts from 1.
	Number int
	// X and Width place the period in the chart.
	X, Width int
	From, To world.Time
	// Before and After are phrases such as "1 of 4".
	Before, After string
	// Causes describes the latest faults and actions that began in the period.
	Causes []string
}

// newFuturesChart returns the chart of a report, or nil if no future has been tried.
func newFuturesChart(d *Data) *futuresChart {
	f := d.Futures
	if f == nil || len(f.Tried) == 0 {
		return nil
	}
	c := &futuresChart{Futures: f, Width: chartWidth, Height: chartHeight,
		Left: chartLeft, Right: chartRight, Top: chartTop, Bottom: chartBottom}
	for distance := 10 * nearestS; distance < f.FailedAt.Seconds(); distance *= 10 {
		c.Ticks = append(c.Ticks, chartTick{X: c.xOfDistance(distance), Text: fmt.Sprintf("−%.3g s", distance)})
	}
	c.Ticks = append(c.Ticks, chartTick{X: chartRight, Text: "failure"})

	stacked := map[Future]int{}
	for _, future := range f.Tried {
		future.AtOtherTime = false // it has no place of its own
		dot := futureDot{Future: future, X: c.x(future.At), Y: chartBottom - dotSpacing*stacked[future]}
		if future.Fails {
			dot.Y = chartTop + dotSpacing*stacked[future]
		}
		stacked[future]++
		c.Dots = append(c.Dots, dot)
	}

	var points []string
	plateaus := f.plateaus()
	for i, p := range plateaus {
		y := chartBottom - int(p.probability()*(chartBottom-chartTop))
		points = append(points, fmt.Sprintf("%d %d %d %d", c.x(p.from), y, c.x(p.to), y))
		if i > 0 && p.probability()-plateaus[i-1].probability() >= jumpMin {
			c.addJump(d, plateaus[i-1], p)
		}
	}
	c.Line = "M" + strings.Join(points, " ")
	return c
}

// addJump marks the period between two plateaus.
func (c *futuresChart) addJump(d *Data, before, after plateau) {
	if after.to == c.FailedAt { // the run itself is no future
		after.failures--
		after.futures--
	}
	share := func(p plateau) string { return fmt.Sprintf("%d of %d", p.failures, p.futures) }
	j := jump{Number: len(c.Jumps) + 1, From: before.to, To: after.from, Before: share(before)}
	if after.futures > 0 {
		j.After = share(after)
	}
	j.X = c.x(j.From)
	j.Width = max(2, c.x(j.To)-j.X)
	j.Causes = Causes(d.Faults, j.From, j.To)
	c.Jumps = append(c.Jumps, j)
}

// Causes describes the faults and actions that became certain in a period. Of many, it returns the last few.
func Causes(faults []world.FaultRecord, from, to world.Time) (all []string) {
	isWithin := func(t world.Time) bool { return from <= t && t <= to }
	for _, f := range faults {
		if f.Skipped == "" && (f.HasSource() || !f.Inert()) && (isWithin(f.From()) || isWithin(f.Armed())) {
			all = append(all, f.DelayedTitle())
		}
	}
	return all[max(0, len(all)-jumpCausesMax):]
}

// x returns the position of a time. The axis is logarithmic in the distance from the failure.
func (c *futuresChart) x(at world.Time) int { return c.xOfDistance(c.FailedAt.Sub(at).Seconds()) }

// xOfDistance returns the position of the time that precedes the failure by some seconds.
func (c *futuresChart) xOfDistance(seconds float64) int {
	scale := func(s float64) float64 { return math.Log1p(s / nearestS) }
	return chartRight - int(math.Round((chartRight-chartLeft)*scale(seconds)/scale(c.FailedAt.Seconds())))
}
