package formats

import (
	"cmp"
	"slices"
	"sort"
	"time"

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
	positional := func(pos eventPos) world.Time { return checker.AtLine(int(pos.line)) }
	switch {
	case order == ByTime && timesSuffice, order == ByIndex && timesFollowIndexes:
		return r.nanoseconds
	case order == ByIndex:
		positional = func(pos eventPos) world.Time { return checker.AtNumber(int(pos.index)) }
	case r.sharesLines:
		positional = func(pos eventPos) world.Time { return checker.AtNumber(int(pos.ordinal)) }
	}
	needsDurations := r.nemesis != nil || r.Limit > 0
	if needsDurations && r.times.isComplete() && r.timesDiffer {
		return r.strictClock(positional)
	}
	return positional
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

// clockErrorMax bounds the time by which strictClock may move an event.
const clockErrorMax = 100 * time.Millisecond

// strictClock returns a clock with real times that has the order of positional, which is a clock of
// file positions. It delays each event whose time does not exceed that of its predecessor. The
// result is positional itself if the times contradict that order by more than clockErrorMax.
func (r *reader) strictClock(positional func(eventPos) world.Time) func(eventPos) world.Time {
	type tick struct{ position, time world.Time }
	ticks := make([]tick, 0, r.events+len(r.nemesis))
	add := func(pos eventPos) { ticks = append(ticks, tick{position: positional(pos), time: r.nanoseconds(pos)}) }
	for _, c := range r.calls {
		add(c.invokePos)
		add(c.lastPos())
	}
	for _, op := range r.nemesis {
		add(op.began)
	}
	slices.SortFunc(ticks, func(a, b tick) int { return cmp.Compare(a.position, b.position) })
	for i := 1; i < len(ticks); i++ {
		if ticks[i-1].time.Sub(ticks[i].time) > clockErrorMax {
			return positional
		}
		ticks[i].time = max(ticks[i].time, ticks[i-1].time+1)
	}
	return func(pos eventPos) world.Time {
		position := positional(pos)
		return ticks[sort.Search(len(ticks)-1, func(i int) bool { return ticks[i].position >= position })].time
	}
}
