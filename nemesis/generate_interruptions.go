package nemesis

import (
	"cmp"
	"time"

	"ordeal/internal/xrand"
)

const (
	// interruptionGapDefault is the default of Options.InterruptionGap.
	interruptionGapDefault = 500 * time.Millisecond
	// interruptionSkew is the factor by which a run's mean gap may differ from that option.
	interruptionSkew = 2
	// One run in uninterruptedOdds has no interruptions, unless few variants are enabled.
	uninterruptedOdds = 5
	// interruptionsMax bounds the interruptions of a schedule.
	interruptionsMax = generatedMax / 8
	// interruptionWithin is how long an interruption waits for a call.
	interruptionWithin = 500 * time.Millisecond
	// interruptionWaitMax bounds interruptFault.Wait. It lets short locks expire and old versions
	// be collected.
	interruptionWaitMax = 800 * time.Millisecond
	// One in interruptionWaitOdds interruptions has a wait although it would have an effect without.
	interruptionWaitOdds = 3
	// One in singleKeyOdds splits and merges may hit a call that has a single key.
	singleKeyOdds = 4
)

// interruptions generates the interruptions of clients for the whole run. They belong to no episode:
// they neither block the runner nor stop a store, so they fit every pattern.
func (g *generator) interruptions() (s Schedule) {
	gap := cmp.Or(g.opts.InterruptionGap, interruptionGapDefault)
	gap = g.logUniform(gap/interruptionSkew, gap*interruptionSkew)
	gap = max(gap, 2*g.end/interruptionsMax) // so that they last until the end
	first := min(g.gap(gap), g.end/2).Truncate(time.Millisecond)
	for at := first; at < g.end && len(s) < interruptionsMax; at += g.gap(gap) {
		f := randomInterruption(g).(When)
		f.Within = min(f.Within, g.end-at)
		s = append(s, Entry{At: at, Fault: f})
	}
	return s
}

// randomInterruption returns an interruption at no particular step, because only the target knows which steps
// its clients take.
func randomInterruption(g *generator) Fault {
	calls := []callFault{holdRequest, holdResponse, loseResponse, loseResponse, lateRequest, lateRequest}
	f := interruptFault{Call: calls[g.rng.IntN(len(calls))]}
	events := []clientEvent{noEvent, noEvent, eventDeadline, eventDeadline}
	if !g.opts.Light {
		events = append(events, eventTransfer, eventSplit, eventSplit, eventSplit, eventMerge, eventMerge, eventConfChange)
	}
	events = filter(events, func(e clientEvent) bool { return g.selection.Permits(interruptFault{Call: f.Call, Event: e}) })
	f.Event = events[g.rng.IntN(len(events))]
	if f.Event == noEvent || f.Call == lateRequest || xrand.OneIn(g.rng, interruptionWaitOdds) {
		f.Wait = g.logUniform(time.Millisecond, interruptionWaitMax)
	}
	step := AnyState
	changesRange := f.Event == eventSplit || f.Event == eventMerge
	if changesRange && !xrand.OneIn(g.rng, singleKeyOdds) {
		step = MultiKeyStep
	}
	return When{Cond: Condition{State: step, AtClient: true}, Within: interruptionWithin, Fault: f}
}
