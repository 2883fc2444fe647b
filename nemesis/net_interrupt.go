package nemesis

import (
	"bytes"
	"cmp"
	"slices"
	"strings"
	"time"

	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// A client operation consists of calls: lookups, attempts, pages, and the phases of a commit. They
// are about a millisecond apart, so a fault at a random time rarely falls between two of them. A
// condition on a client's step holds the client until its fault has been injected. For example:
//
//	+1.000s when client prewrite within 0.500s: interrupt lose-response and split
//
// The store executes the prewrite, the region splits between its keys, and only then does the client
// get an error and retry.

var interruptions = Variant{
	Name:      "net/interrupt",
	About:     "a client's request is late, its response is lost, or its region changes mid-operation",
	storesMin: 1,
	needs: []requirement{
		needClientCalls, needStates, needRegions, needTransfers, needSplits, needBatchSplits, needMerges, needMembers,
	},
	generate: randomInterruption,
	forms: []form{
		{
			text:      interruptForm + " [wait {Wait}]",
			prototype: interruptFault{},
			about: "disturbs the call at which `when client STEP` holds a client: its request or response waits, " +
				"its response is lost, or its request arrives after the timeout. " +
				"TIME delays the client, or the late request",
			step: "interrupts the client's call ({Call})[, with a delay of {Wait}]",
		},
		{
			text:      interruptForm + " and {Event:" + strings.Join(clientEventNames, "|") + "} [wait {Wait}]",
			prototype: interruptFault{},
			about:     "also holds the client until its region has changed in that way, or its deadline has passed",
			step:      "interrupts the client's call ({Call}) until this event is complete: {Event}",
		},
	},
}

// interruptForm is the start of both forms.
var interruptForm = "interrupt {Call:" + strings.Join(callFaultNames, "|") + "}"

var needClientCalls = requirementOf[target.Internals]("holding the calls of clients")

// callFault is the fate of an interrupted call. None duplicates a request without the client's
// knowledge, because no transport does. It is the client's retry that repeats the request.
type callFault uint8

// The kinds of callFault.
const (
	// holdRequest sends the request after the event.
	holdRequest callFault = iota + 1
	// holdResponse sends the request before the event, and delivers the response after it.
	holdResponse
	// loseResponse sends the request before the event, and resets the call after it.
	loseResponse
	// lateRequest times the call out after the event, and delivers the request later still.
	lateRequest
)

var callFaultNames = []string{"hold-request", "hold-response", "lose-response", "late-request"}

// clientEvent is an event that happens while a client is held.
type clientEvent uint8

// The kinds of clientEvent.
const (
	noEvent clientEvent = iota
	// eventTransfer moves the leadership of the call's region, or of PD for a call to PD.
	eventTransfer
	// eventSplit splits the region, between the call's keys if possible.
	eventSplit
	// eventMerge merges the region with a neighbor.
	eventMerge
	// eventConfChange removes the replica that the client has called, or else adds one.
	eventConfChange
	// eventDeadline makes the operation run out of time.
	eventDeadline
)

var clientEventNames = []string{"transfer", "split", "merge", "conf-change", "deadline"}

// eventParts holds the faults that the events inject.
var eventParts = map[clientEvent][]Fault{
	eventTransfer:   {TransferLeader{}, transferPDFault{}},
	eventSplit:      {Split{}},
	eventMerge:      {Merge{}},
	eventConfChange: {ConfChange{Kind: AddReplica}},
}

// interruptFault disturbs the call that has triggered a conditional fault.
type interruptFault struct {
	// Call is the fate of the call.
	Call callFault
	// Event, unless it is noEvent, completes before the client continues.
	Event clientEvent
	// Wait is the delay of a late request. Otherwise it is the time for which the client stays blocked
	// after the event, during which others may overwrite its keys or resolve its locks.
	Wait time.Duration
}

// Parts implements fault.Composite.
func (f interruptFault) Parts() []Fault { return eventParts[f.Event] }

// IsInterruption reports whether f disturbs a client's call, with or without its condition.
func IsInterruption(f Fault) bool {
	_, ok := unwrapWhen(f).(interruptFault)
	return ok
}

// Inject disturbs the call even if the event is impossible.
func (f interruptFault) Inject(s *Scope) (Evidence, error) {
	match, unmatched := s.Unmatched()
	call := match.Call
	if call == nil {
		s.Skipf("interrupt is only valid with a \"when client\" condition")
	}
	// The fault affects a single call, like one of a single message.
	s.Enter(subject{kind: world.LinksDegraded, node: match.Store, mild: true}, nil /* undo */)
	if f.Call == holdResponse || f.Call == loseResponse {
		if !call.Send() {
			return withoutEffect("the call failed by itself"), nil
		}
	}
	event, err := unmatched.Attempt(func(s *Scope) (Evidence, error) { return f.causeEvent(s, match) })
	if event.Skipped != "" {
		event = withoutEffect("%s", event.Skipped)
	}
	return event.merge(f.finishCall(s, call)), err
}

// finishCall releases the client, and delivers its request if that is late.
func (f interruptFault) finishCall(p world.Proc, call target.HeldCall) Evidence {
	var result error
	switch f.Call {
	case loseResponse:
		result = world.ErrReset
	case lateRequest:
		result = world.ErrTimeout
	}
	if f.Call != lateRequest {
		p.Sleep(f.Wait)
	}
	if !call.Release(result) {
		return withoutEffect("the client had stopped waiting")
	}
	if f.Call != lateRequest {
		return withEffect("the client continued")
	}
	p.Sleep(f.Wait)
	if !call.SendCopy(p) {
		return withEffect("the late request got no response")
	}
	return withEffect("the late request arrived")
}

// causeEvent aims the event at the region that currently holds the call's first key.
func (f interruptFault) causeEvent(s *Scope, match target.Match) (Evidence, error) {
	call := match.Call
	switch {
	case f.Event == noEvent:
		return Evidence{}, nil
	case f.Event == eventDeadline:
		call.Expire()
		return withEffect("the operation ran out of time"), nil
	case f.Event == eventTransfer && match.Store == 0:
		s.SkipFor(Missing(transferPDFault{}, s.Target))
		return transferPDFault{}.Inject(s)
	}

	keys, _ := call.Keys()
	regions := regionsOf(s.Target)
	i := slices.IndexFunc(regions, func(r target.Region) bool { return r.Contains(keys[0]) })
	if i < 0 {
		s.Skipf("no known region holds the call's key")
	}
	r := regions[i]
	switch f.Event {
	case eventTransfer:
		return TransferLeader{Region: uint64(i), To: r.Term}.Inject(s)
	case eventSplit:
		return splitAt(s, r, splitKeyOfCall(s, r, call), len(regions))
	case eventMerge:
		return mergeWithNeighbor(s, regions, i)
	}
	if called := slices.Index(r.Stores(), match.Store); called >= 0 && len(r.Voters()) > replicasMin {
		return ConfChange{Kind: RemoveReplica, Region: uint64(i), From: uint64(called)}.Inject(s)
	}
	return ConfChange{Kind: AddReplica, Region: uint64(i), To: r.Term}.Inject(s)
}

// rangeSplitChoices is the number of a range's first keys among which it is split. A scan with a
// limit may never reach later ones.
const rangeSplitChoices = 4

// splitKeyOfCall returns a key of r that divides the call's keys, or the data in its range. A single
// key becomes the boundary itself.
func splitKeyOfCall(s *Scope, r target.Region, call target.HeldCall) []byte {
	keys, isRange := call.Keys()
	if isRange {
		span := target.Region{Start: keys[0]}
		if len(keys) > 1 {
			span.End = keys[1]
		}
		// A bound is no candidate. It may be the immediate successor of a key, and a region of that one
		// key would have no unused key for a probe.
		keys = xslices.Filter(s.Capability[target.BatchSplits]().SplitKeys(s, r.ID, splitChoices), span.Contains)
		keys = keys[:min(len(keys), rangeSplitChoices)]
	}
	keys = xslices.Filter(keys, func(key []byte) bool { return r.Contains(key) && !bytes.Equal(key, r.Start) })
	if len(keys) == 0 {
		s.Skipf("region %d has no split key among the call's keys", r.ID)
	}
	return keys[len(keys)/2]
}

// mergeWithNeighbor merges the i-th region with a neighbor on the same stores. The side and the
// direction vary with the region's term and version.
func mergeWithNeighbor(s *Scope, regions []target.Region, i int) (Evidence, error) {
	source := regions[i]
	neighbors := xslices.Filter(regions[max(i-1, 0):min(i+2, len(regions))], func(r target.Region) bool {
		return r.ID != source.ID && slices.Equal(r.Stores(), source.Stores())
	})
	if len(neighbors) == 0 {
		s.Skipf("region %d has no neighbor on the same stores", source.ID)
	}
	into := xslices.Nth(neighbors, source.Term)
	if source.Version%2 == 0 {
		source, into = into, source
	}
	err := requestMerge(s, source, into)
	return awaitMerge(s, source, into, len(regions), err)
}

const (
	interruptionGapDefault = 500 * time.Millisecond
	// interruptionSkew is the factor by which a run's mean gap may differ from that option.
	interruptionSkew = 2
	// One run in uninterruptedOdds has no interruptions, unless few variants are enabled.
	uninterruptedOdds = 5
	// interruptionsMax bounds the interruptions of a schedule.
	interruptionsMax = generatedMax / 8
)

const (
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
		f := randomInterruption(g.Dice).(When)
		f.Within = min(f.Within, g.end-at)
		s = append(s, Entry{At: at, Fault: f})
	}
	return s
}

// randomInterruption returns an interruption at no particular step, because only the target knows which steps
// its clients take.
func randomInterruption(d *Dice) Fault {
	f := interruptFault{Call: xrand.Pick(d.rng, holdRequest, holdResponse, loseResponse, lateRequest)}
	events := []clientEvent{noEvent, eventDeadline}
	if !d.opts.Light {
		events = append(events, eventTransfer, eventSplit, eventMerge, eventConfChange)
	}
	isPermitted := func(e clientEvent) bool { return IsPermitted(interruptFault{Call: f.Call, Event: e}, d.IsSelected) }
	f.Event = xrand.Pick(d.rng, xslices.Filter(events, isPermitted)...)
	if f.Event == noEvent || f.Call == lateRequest || xrand.OneIn(d.rng, interruptionWaitOdds) {
		f.Wait = d.logUniform(time.Millisecond, interruptionWaitMax)
	}
	step := target.AnyState
	changesRange := f.Event == eventSplit || f.Event == eventMerge
	if changesRange && !xrand.OneIn(d.rng, singleKeyOdds) {
		step = target.MultiKeyStep
	}
	return When{Cond: target.Condition{State: step, AtClient: true}, Within: interruptionWithin, Fault: f}
}
