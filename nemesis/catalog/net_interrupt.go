package catalog

import (
	"bytes"
	"slices"
	"strings"
	"time"

	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/nemesis/fault"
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

// Interruptions is the variant of Interrupt.
var Interruptions = fault.Variant{
	Name:      "net/interrupt",
	About:     "a client's request is late, its response is lost, or its region changes mid-operation",
	StoresMin: 1,
	Needs: []fault.Requirement{
		fault.NeedClientCalls, needStates, fault.NeedRegions, NeedTransfers,
		needSplits, needBatchSplits, needMerges, needMembers,
	},
	Generate: RandomInterruption,
	Forms: []fault.Form{
		{
			Text:      interruptForm + " [wait {Wait}]",
			Prototype: Interrupt{},
			About: "disturbs the call at which `when client STEP` holds a client: its request or response waits, " +
				"its response is lost, or its request arrives after the timeout. " +
				"TIME delays the client, or the late request",
			Step: "interrupts the client's call ({Call})[, with a delay of {Wait}]",
		},
		{
			Text:      interruptForm + " and {Event:" + strings.Join(clientEventNames, "|") + "} [wait {Wait}]",
			Prototype: Interrupt{},
			About:     "also holds the client until its region has changed in that way, or its deadline has passed",
			Step:      "interrupts the client's call ({Call}) until this event is complete: {Event}",
		},
	},
}

// interruptForm is the start of both forms.
var interruptForm = "interrupt {Call:" + strings.Join(callFaultNames, "|") + "}"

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
var eventParts = map[clientEvent][]fault.Fault{
	eventTransfer:   {TransferLeader{}, TransferPD{}},
	eventSplit:      {Split{}},
	eventMerge:      {Merge{}},
	eventConfChange: {ConfChange{Kind: AddReplica}},
}

// Interrupt disturbs the call that has triggered a conditional fault.
type Interrupt struct {
	// Call is the fate of the call.
	Call callFault
	// Event, unless it is noEvent, completes before the client continues.
	Event clientEvent
	// Wait is the delay of a late request. Otherwise it is the time for which the client stays blocked
	// after the event, during which others may overwrite its keys or resolve its locks.
	Wait time.Duration
}

// Parts implements fault.Composite.
func (f Interrupt) Parts() []fault.Fault { return eventParts[f.Event] }

// IsInterruption reports whether f disturbs a client's call, with or without its condition.
func IsInterruption(f fault.Fault) bool {
	_, ok := fault.UnwrapWhen(f).(Interrupt)
	return ok
}

// Inject disturbs the call even if the event is impossible.
func (f Interrupt) Inject(s *fault.Scope) (fault.Evidence, error) {
	match, unmatched := s.Unmatched()
	call := match.Call
	if call == nil {
		s.Skipf("interrupt is only valid with a \"when client\" condition")
	}
	// The fault affects a single call, like one of a single message.
	s.Enter(fault.Subject{Kind: world.LinksDegraded, Node: match.Store, Mild: true}, nil /* undo */)
	if f.Call == holdResponse || f.Call == loseResponse {
		if !call.Send() {
			return fault.WithoutEffect("the call failed by itself"), nil
		}
	}
	event, err := unmatched.Attempt(func(s *fault.Scope) (fault.Evidence, error) { return f.causeEvent(s, match) })
	if event.Skipped != "" {
		event = fault.WithoutEffect("%s", event.Skipped)
	}
	return event.Merge(f.finishCall(s, call)), err
}

// finishCall releases the client, and delivers its request if that is late.
func (f Interrupt) finishCall(p world.Proc, call target.HeldCall) fault.Evidence {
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
		return fault.WithoutEffect("the client had stopped waiting")
	}
	if f.Call != lateRequest {
		return fault.WithEffect("the client continued")
	}
	p.Sleep(f.Wait)
	if !call.SendCopy(p) {
		return fault.WithEffect("the late request got no response")
	}
	return fault.WithEffect("the late request arrived")
}

// causeEvent aims the event at the region that currently holds the call's first key.
func (f Interrupt) causeEvent(s *fault.Scope, match target.Match) (fault.Evidence, error) {
	call := match.Call
	switch {
	case f.Event == noEvent:
		return fault.Evidence{}, nil
	case f.Event == eventDeadline:
		call.Expire()
		return fault.WithEffect("the operation ran out of time"), nil
	case f.Event == eventTransfer && match.Store == 0:
		s.SkipFor(fault.Missing(TransferPD{}, s.Target))
		return TransferPD{}.Inject(s)
	}

	keys, _ := call.Keys()
	regions := target.RegionsOf(s.Target)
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
	if called := slices.Index(r.Stores(), match.Store); called >= 0 && len(r.Voters()) > ReplicasMin {
		return ConfChange{Kind: RemoveReplica, Region: uint64(i), From: uint64(called)}.Inject(s)
	}
	return ConfChange{Kind: AddReplica, Region: uint64(i), To: r.Term}.Inject(s)
}

// rangeSplitChoices is the number of a range's first keys among which it is split. A scan with a
// limit may never reach later ones.
const rangeSplitChoices = 4

// splitKeyOfCall returns a key of r that divides the call's keys, or the data in its range. A single
// key becomes the boundary itself.
func splitKeyOfCall(s *fault.Scope, r target.Region, call target.HeldCall) []byte {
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
func mergeWithNeighbor(s *fault.Scope, regions []target.Region, i int) (fault.Evidence, error) {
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
	// interruptionWithin is how long an interruption waits for a call.
	interruptionWithin = 500 * time.Millisecond
	// interruptionWaitMax bounds Interrupt.Wait. It lets short locks expire and old versions
	// be collected.
	interruptionWaitMax = 800 * time.Millisecond
	// One in interruptionWaitOdds interruptions has a wait although it would have an effect without.
	interruptionWaitOdds = 3
	// One in singleKeyOdds splits and merges may hit a call that has a single key.
	singleKeyOdds = 4
)

// RandomInterruption returns an interruption at no particular step, because only the target knows which steps
// its clients take.
func RandomInterruption(d *fault.Dice) fault.Fault {
	f := Interrupt{Call: xrand.Pick(d.Rand, holdRequest, holdResponse, loseResponse, lateRequest)}
	events := []clientEvent{noEvent, eventDeadline}
	if !d.Options.Light {
		events = append(events, eventTransfer, eventSplit, eventMerge, eventConfChange)
	}
	isPermitted := func(e clientEvent) bool {
		return fault.IsPermitted(Interrupt{Call: f.Call, Event: e}, d.IsSelected)
	}
	f.Event = xrand.Pick(d.Rand, xslices.Filter(events, isPermitted)...)
	if f.Event == noEvent || f.Call == lateRequest || xrand.OneIn(d.Rand, interruptionWaitOdds) {
		f.Wait = d.LogUniform(time.Millisecond, interruptionWaitMax)
	}
	step := target.AnyState
	changesRange := f.Event == eventSplit || f.Event == eventMerge
	if changesRange && !xrand.OneIn(d.Rand, singleKeyOdds) {
		step = target.MultiKeyStep
	}
	return fault.When{Cond: target.Condition{State: step, AtClient: true}, Within: interruptionWithin, Fault: f}
}
