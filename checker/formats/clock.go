package formats

import (
	"ordeal/checker"
	"ordeal/world"
)

// This file derives the times of a history from the order that order.go has chosen.

// clock returns a function that maps the position of an event to its time in the history, for the
// given order.
func (r *reader) clock(order Order) func(eventPos) world.Time {
	// Real times make better messages, but can be used only if they yield the chosen order.
	// Otherwise the position in the file serves as the time.
	merged := r.previous.file > 0
	// With sorted but equal times, line order breaks the tie, unless the lines have no common
	// order.
	timesSuffice := r.times.isIncreasing() || r.times.isUnsorted() || merged || r.wholeOps
	timesFollowIndexes := r.indexes.isIncreasing() && r.times.isIncreasing()
	switch {
	case order == ByTime && timesSuffice, order == ByIndex && timesFollowIndexes:
		return r.nanoseconds
	case order == ByIndex:
		return func(pos eventPos) world.Time { return checker.AtNumber(int(pos.index)) }
	}
	return func(pos eventPos) world.Time { return checker.AtLine(int(pos.line)) }
}

// nanoseconds returns the time of an event. Times with fractions are in seconds, and Unix times are
// made relative to the first event.
func (p *pairing) nanoseconds(pos eventPos) world.Time {
	at := pos.time
	unit := int64(1)
	if p.fractions {
		unit = nanosPerSecond
	}
	if p.earliest > unixTimeMin/unit {
		at -= p.earliest
	}
	whole := min(at, timeMax/unit) * unit
	fraction := int64(pos.fraction) * (unit / nanosPerSecond)
	return world.Time(whole + fraction)
}

const nanosPerSecond = 1e9

// unixTimeMin, in nanoseconds, is less than any current Unix time and more than the duration of any
// test.
const unixTimeMin = 1e17
