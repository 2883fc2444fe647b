package cases

import (
	"cmp"
	"slices"
	"time"

	"ordeal/harness/runs"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// A race needs something to happen at a certain time: a request while a goroutine is between two
// critical sections, or a crash right after a state. This file guesses the decisive event from a
// failed run, and proposes timelines that wait for it instead of hitting it by luck.
//
// Shrinking removes the load that would hit a race by luck. For the race in
// cmd/ordeal/testdata/racy, shrunk to 8 calls, a case failed 13 of 14 attempts with an anchor, and
// 3 of 381 without. Anchors gain little for a large run, and a pause that makes a failure likely is
// no proof of the race.
//
// An anchor names a function and a kind of operation, but neither a line, which changes with each
// edit, nor a lock, which the fix often removes.

// Factors by which an event is more suspect if something else has happened during it or right after it.
const (
	nearEvidence = 30 // a call that the violation cites
	nearFault    = 10 // the start or the end of a fault
	nearFailure  = 10 // the violation itself
)

// nearby is how long before or after an event something still counts as near to it. It covers the
// delivery of a request.
const nearby = 15 * time.Millisecond

// Of the events with one state or site, at most occurrencesMax are suspects, and they are at least
// occurrenceGapMin apart.
const (
	occurrencesMax   = 4
	occurrenceGapMin = 100 * time.Millisecond
)

// A mark is a period of a run that makes the events near it more suspect, by a factor.
type mark struct {
	from, to world.Time
	factor   float64
}

// marksOf returns the periods in which the evidence, the faults and the failure of a run took place.
func marksOf(s *runs.Summary) []mark {
	marks := []mark{{from: s.FailureTime(), to: s.FailureTime(), factor: nearFailure}}
	for _, f := range s.Faults {
		for _, at := range []world.Time{f.From(), f.To()} {
			if f.HasSource() && f.TookEffect {
				marks = append(marks, mark{from: at, to: at, factor: nearFault})
			}
		}
	}
	if s.Script != nil {
		for _, l := range s.Script.Lines {
			if l.Result.Involved {
				origin := s.Script.Origin
				marks = append(marks, mark{from: origin.Add(l.At), to: origin.Add(l.End()), factor: nearEvidence})
			}
		}
	}
	return marks
}

// suspects returns up to n events that the failure may depend on, the likeliest first.
func (fa *failedAttempt) suspects(n int) (all []runs.NodeEvent) {
	s := fa.summary
	marks := marksOf(s)
	suspicion := map[runs.NodeEvent]float64{}
	for _, ev := range s.NodeEvents {
		factor := 1.0
		for _, mark := range marks {
			if mark.from <= ev.At.Add(ev.Length+nearby) && ev.At <= mark.to {
				factor = max(factor, mark.factor)
			}
		}
		// A state matters only through what the timeline does next.
		if ev.State == "" || (factor > 1 && ev.At <= cmp.Or(s.Times.FaultsEnd, s.FailureTime())) {
			suspicion[ev] = factor * ev.Weight()
			all = append(all, ev)
		}
	}
	bySuspicion := func(a, b runs.NodeEvent) int { return cmp.Compare(suspicion[b], suspicion[a]) }
	slices.SortStableFunc(all, bySuspicion)

	// The first guess at a state or a site may be the wrong occurrence, but other kinds deserve a turn.
	chosen := map[runs.NodeEvent][]world.Time{}
	all = slices.DeleteFunc(all, func(ev runs.NodeEvent) bool {
		kind := runs.NodeEvent{State: ev.State, Site: ev.Site, Point: ev.Point}
		isClose := func(at world.Time) bool { return ev.At.Sub(at).Abs() < occurrenceGapMin }
		if len(chosen[kind]) == occurrencesMax || slices.ContainsFunc(chosen[kind], isClose) {
			return true
		}
		chosen[kind] = append(chosen[kind], ev.At)
		suspicion[ev] /= float64(len(chosen[kind]))
		return false
	})
	slices.SortStableFunc(all, bySuspicion)
	return all[:min(n, len(all))]
}

// entryOf returns the entry of the attempt's timeline that a fault of its run belongs to, if there is one.
func (fa *failedAttempt) entryOf(f world.FaultRecord) (_ fault.Entry, ok bool) {
	schedule := fa.timeline.Plan.Schedule
	if f.Step != 0 || !f.HasSource() || f.Entry >= len(schedule) || fault.Text(schedule[f.Entry].Fault) != f.Fault {
		return fault.Entry{}, false
	}
	return schedule[f.Entry], true
}

// planTime returns the time of the attempt's timeline that corresponds to a time of its run.
func (fa *failedAttempt) planTime(at world.Time) time.Duration {
	elapsed := at.Sub(fa.summary.Times.FaultsStart)
	for _, f := range fa.summary.Faults {
		e, _ := fa.entryOf(f)
		if _, isAwait := e.Fault.(catalog.Await); isAwait {
			elapsed -= max(0, min(at, f.To()).Sub(f.From()))
		}
	}

	// An attempt differs from its timeline by a linear function.
	from, to := fa.performed.Times(), fa.timeline.Times()
	if len(from) == 0 || fa.performed.Duration == from[0] {
		return elapsed
	}
	pace := float64(fa.timeline.Duration-to[0]) / float64(fa.performed.Duration-from[0])
	return max(0, to[0]+time.Duration(pace*float64(elapsed-from[0])))
}

const (
	// pauseLengthMin is the initial length of a pause. The harness must learn of the pause, and a request
	// must arrive and be served.
	pauseLengthMin = 60 * time.Millisecond
	// armingTime is how long before its cause a pause is put into effect.
	armingTime = 20 * time.Millisecond
	// causesMax bounds the number of faults and calls before an event that may belong after it instead.
	causesMax = 2
)

// firstOdds holds the initial odds of a pause at each point. A function has several such operations, of
// which the first is not always the one that matters.
var firstOdds = [...]uint64{
	world.AtAllocation: 4,
	world.AtLock:       2,
	world.AtChannel:    2,
	world.AtSync:       1,
	world.AtFile:       2,
	world.AtAtomic:     2,
	world.AtWake:       1,
}

// dependingOn returns timelines that bring about an event and wait for it.
func (fa *failedAttempt) dependingOn(ev runs.NodeEvent) (all []Timeline) {
	a := anchor{event: ev, at: fa.planTime(ev.At)}
	t := fa.withLateFaultsAfter(a.at)
	if ev.State == "" {
		length := max(pauseLengthMin, 2*ev.Length).Round(time.Millisecond)
		pause := world.GoroutinePause{Site: ev.Site, Point: ev.Point, Length: length, Odds: firstOdds[ev.Point]}
		a.pause = catalog.PauseGoroutine{Nodes: fault.Store(ev.Node), GoroutinePause: pause}
	}

	// A call that was sent just before the event may have caused it, or may have raced with it.
	times := t.Times()
	before, _ := slices.BinarySearch(times, a.at+1)
	var waiting []Timeline
	for n := before; n >= max(0, before-causesMax); n-- {
		if n < len(times) {
			waiting = append(waiting, a.awaitedAfter(t, times[:n]))
		}
		if n == 0 || times[n-1] < a.at-nearby {
			break
		}
	}
	if ev.State != "" {
		return waiting
	}

	// Generated calls and the system's own activities meet a pause without waiting for it.
	repeated := a.pause
	repeated.Nodes = fault.Selector{Kind: fault.SelectAll}
	isSame := func(e fault.Entry) bool {
		p, ok := e.Fault.(catalog.PauseGoroutine)
		return ok && p.Site == ev.Site && p.Point == ev.Point
	}
	if slices.ContainsFunc(t.Plan.Schedule, isSame) {
		return waiting
	}
	always := fa.timeline.With(fault.Entry{For: fa.timeline.Duration, Fault: repeated})
	return append(waiting, always)
}

const (
	// lateMin is the delay beyond which a fault counts as late.
	lateMin = 5 * time.Millisecond
	// lateMax is the time that is allowed for such a fault.
	lateMax = time.Second
)

// withLateFaultsAfter returns the attempt's timeline, in which the faults that have struck late, and after
// the given time, are due when they struck. A power loss, for example, first waits for a write that it can
// undo. It will wait again, perhaps for longer, so all that has followed such a fault is delayed.
func (fa *failedAttempt) withLateFaultsAfter(after time.Duration) Timeline {
	t := fa.timeline
	for _, f := range slices.Backward(fa.summary.Faults) {
		planned, ok := fa.entryOf(f)
		if !ok || !f.TookEffect {
			continue
		}
		struck := fa.planTime(f.From())
		switch planned.Fault.(type) {
		case fault.When, catalog.HoldGoroutine:
			continue // it must be waiting before its event
		}
		if struck <= after || struck < planned.At+lateMin {
			continue
		}
		t = delayedAfter(t, struck+planned.For, lateMax)
		planned.At = struck.Round(time.Millisecond)
		t.Plan.Schedule[f.Entry] = planned // delayedAfter has made a copy
		t.Duration = max(t.Duration, planned.At+planned.For+lateMax)
	}
	return t
}

// An anchor is an event to which the rest of a timeline can be tied.
type anchor struct {
	event runs.NodeEvent
	// at is the time of the event in the timeline.
	at time.Duration
	// pause prolongs the event. It is zero for a state.
	pause catalog.PauseGoroutine
}

const (
	// waitMin is the minimum time for which a timeline waits for its anchor.
	waitMin = 2 * time.Second
	// loadKept is the time before the anchor up to which generated calls continue before the wait begins.
	loadKept = 100 * time.Millisecond
)

// awaitedAfter returns t with a wait for the anchor. earlier holds the times of t that precede the wait.
// All later ones keep their distance from the start of the event or, if they have followed the event,
// from its end.
func (a anchor) awaitedAfter(t Timeline, earlier []time.Duration) Timeline {
	last := time.Duration(-1) // precedes all times
	if len(earlier) > 0 {
		last = earlier[len(earlier)-1]
	}
	begin := max(0, last)
	switch gap := a.at - begin; {
	case gap < 2*loadKept:
	case t.Script == nil:
		begin = (a.at - loadKept).Round(time.Millisecond)
	default: // the last fault or call may pass the same site, as a restart does
		begin = (begin + gap/2).Round(time.Millisecond)
	}
	// What has followed a delay must still follow it in an attempt with a faster pace, and the goroutine
	// needs time to finish its work.
	var growth time.Duration
	if a.pause.Length > 0 {
		growth = 2*a.pause.Length - a.event.Length
	}
	const gapMin = 100 * time.Microsecond // keeps the later times after the wait
	t = t.Retimed(func(at time.Duration) time.Duration {
		switch {
		case at <= last:
			return armingTime + at
		case at <= a.at+a.event.Length:
			return armingTime + begin + gapMin + max(0, at-a.at)
		}
		return armingTime + begin + gapMin + at - a.at + growth
	})

	// A periodic activity may take as long to recur as it took to occur.
	within := max(waitMin, 2*time.Duration(a.event.At)).Round(time.Second)
	wait := catalog.Await{State: a.event.State, Store: uint64(a.event.Node), Within: within}
	if a.pause.Length > 0 {
		wait.State = target.GoroutinePaused
		t = t.With(fault.Entry{At: begin, For: armingTime + time.Millisecond, Fault: a.pause})
	}
	return t.With(fault.Entry{At: armingTime + begin, Fault: wait})
}
