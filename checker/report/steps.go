package report

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"ordeal/checker"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// The steps of a failure are one numbered sequence of requests, faults, actions and events, with the
// steps of the plan to which they belong. A small run is listed completely. Of a large one, the steps
// are the counterexample and what concerns the failed objects, which are likely causes, not proven ones.

const (
	// leaderStepsMax bounds the elections among the steps.
	leaderStepsMax = 4
	// overlapsMax bounds the concurrent steps that one step names.
	overlapsMax = 5
)

// outageMin is the minimum time without a successful operation that counts as an outage.
const outageMin = time.Second

// Kinds of steps.
const (
	stepRequest   = "request"
	stepFault     = "fault"
	stepAction    = "action"
	stepPlan      = "plan"
	stepStage     = "stage"
	stepInvariant = "invariant"
	stepEvent     = "event"
	stepFailure   = "failure"
)

// step is a request, a fault, an action, a stage or an event on the way to a violation.
type step struct {
	// timeRange starts at 0 if the time is unknown, and ends at Open if no response arrived.
	timeRange
	// node has received the request, or is the first target of the fault. It is 0 if it is unknown, and in
	// other kinds of steps.
	node world.NodeID
	// position is that of the plan's step to which a fault or an action belongs, or 0.
	position int

	// Number counts from 1.
	Number int
	// Kind is one of the kinds of steps above.
	Kind string
	// Actor names the client and the node of a request, or the step of the plan at position.
	Actor string
	// Code is the request, the title of the fault, or the line of the plan.
	Code string
	// Text describes any step other than a request.
	Text string
	// Result is the response to a request or an action, or the effect of a fault.
	Result string
	// Notes has details, such as the part of a request that matters.
	Notes []string
	// Involved marks a request of the counterexample.
	Involved bool
	// Wrong marks the request with the wrong response.
	Wrong bool
	// During names the earlier steps that were still in progress, or is "".
	During string
	// Diagram shows the messages around the step in a page, or is nil.
	Diagram *diagram
}

// knownTime returns t as the time of a step, in which 0 would mean that it is unknown.
func knownTime(t world.Time) world.Time { return max(t, 1) }

// When formats the time or the interval of the step. It returns "" if the time is unknown.
func (s step) When() string {
	_, timeless := checker.FilePosition(s.from)
	from := fmt.Sprintf("%.3f", s.from.Seconds())
	to := fmt.Sprintf("%.3f", s.to.Seconds())
	switch {
	case timeless:
		return checker.Clock(s.from)
	case s.timeRange == timeRange{}:
		return ""
	case s.to == Open || s.to < s.from || from == to:
		return from + " s"
	}
	return from + "–" + to + " s"
}

// stepList collects the steps of the violation v in d.
type stepList struct {
	d *Data
	v *checker.Violation
	// end is the time of the violation, or Open if it is unknown.
	end world.Time
	// onset is the result of the function of that name.
	onset timeRange
	// stage is the stage of the violation, or zero if that is unknown.
	stage Stage
	focus Focus
	// omitsRequests is set if steps lacks requests that preceded the violation.
	omitsRequests bool
	// steps is in no particular order.
	steps []step
	// omissions describes what was left out.
	omissions []string
}

// listSteps returns the steps of the first violation, and phrases that describe what they omit.
func listSteps(d *Data) (steps []step, omissions []string) {
	v := &d.Violations[0]
	l := &stepList{
		d:     d,
		v:     v,
		end:   endOf(v),
		onset: onset(v),
		stage: d.stageOf(v),
		focus: NewFocus(v, d.Ranges),
	}
	l.addFaults()
	l.addRequests()
	l.addStages()
	l.addLeaders()
	if d.Cause != nil {
		l.steps = append(l.steps, eventStep(stepInvariant, d.Cause.At, describeCause(d.Cause)))
	}
	if len(v.Ops) == 0 {
		l.addOutage()
		l.addEvents()
	}

	// Events and steps of the plan without a time directly precede the failure.
	sortTime := func(s step) world.Time {
		isUntimed := s.timeRange == timeRange{}
		if s.Kind == stepFailure || (isUntimed && (s.Kind == stepEvent || s.Kind == stepPlan)) {
			return Open
		}
		return s.from
	}
	slices.SortStableFunc(l.steps, func(a, b step) int { return cmp.Compare(sortTime(a), sortTime(b)) })
	for i := range l.steps {
		l.steps[i].Number = i + 1
		l.steps[i].During = overlaps(l.steps[i], l.steps[:i])
	}
	return l.steps, l.omissions
}

// describeCause describes an earlier violation. One with a headline of its own is a separate finding
// about a server, whose details belong in another bug report.
func describeCause(v *checker.Violation) string {
	if v.Headline != "" {
		return v.Check + " (a separate finding, which may be unrelated)"
	}
	return v.Title()
}

// eventStep returns a step without a duration.
func eventStep(kind string, at world.Time, text string) step {
	return step{timeRange: instant(at), Kind: kind, Text: clipTo(text, requestMax)}
}

// overlaps names the earlier steps that had not ended when s began.
func overlaps(s step, earlier []step) string {
	// A stage lasts throughout its own steps, so naming it would add nothing.
	isStage := func(s step) bool { return s.Kind == stepPlan || s.Kind == stepStage }
	inProgress := func(e step) bool { return s.from > 0 && e.to > s.from && !isStage(e) }
	numbers := xslices.Select(earlier, inProgress, func(e step) string { return strconv.Itoa(e.Number) })
	switch {
	case len(numbers) == 0:
		return ""
	case len(numbers) == 1:
		return "during step " + numbers[0]
	case len(numbers) > overlapsMax:
		return fmt.Sprintf("during %d earlier steps", len(numbers))
	}
	return "during steps " + strings.Join(numbers, ", ")
}

// omit records that n things were left out, unless n is not positive.
func (l *stepList) omit(n int, thing, qualifier string) {
	if n > 0 {
		l.omissions = append(l.omissions, strings.TrimSpace(plural(n, thing)+" "+qualifier))
	}
}

// relevantLeaderships returns a step for each leadership in the regions of the first violation, or
// in the only region.
func relevantLeaderships(d *Data) (all []step) {
	regions := distinct(d.Leaders, func(l *Leader) uint64 { return l.Region })
	sharded := len(regions) > 1
	if sharded && len(d.Violations) == 0 {
		return nil
	}
	if sharded {
		regions = d.Violations[0].Objects().Regions
	}
	for i, l := range d.Leaders {
		if l.Store == 0 || !slices.Contains(regions, l.Region) {
			continue
		}
		s := step{timeRange: timeRange{from: l.From, to: Open}, node: l.Store}
		s.Text = d.nodeName(l.Store) + " is now the leader"
		if sharded {
			s.Text += fmt.Sprintf(" of region %d, in term %d", l.Region, l.Term)
		}
		if next := itemAt(d.Leaders, i+1); next.Region == l.Region {
			s.to = next.From
		}
		all = append(all, s)
	}
	return all
}

// addLeaders adds the elections that preceded the violation. Those of a system with several regions
// appear in describeRegions instead.
func (l *stepList) addLeaders() {
	if l.d.hasSeveralRegions() {
		return
	}
	all := xslices.Filter(relevantLeaderships(l.d), func(s step) bool { return s.from <= l.end })
	for _, s := range nearest(all, leaderStepsMax, l.onset, func(s step) timeRange { return s.timeRange }) {
		l.steps = append(l.steps, eventStep(stepEvent, knownTime(s.from), s.Text))
	}
	l.omit(len(all)-leaderStepsMax, "leader change", "further from the failure")
}

// addOutage adds the last successful operation on the failed keys, or else on any key, if clients kept
// trying long after it. A violation with the field Since has events of its own for that.
func (l *stepList) addOutage() {
	keys := l.focus.keys()
	var lastSuccess, lastAttempt world.Time
	for _, o := range l.d.ops() {
		if o.Invoke > l.end || (keys.HasKeys() && !keys.HasKey(o.Key)) {
			continue
		}
		lastAttempt = max(lastAttempt, o.Invoke)
		if o.Outcome == checker.Ok {
			lastSuccess = max(lastSuccess, o.Return)
		}
	}
	if l.v.Since != 0 || lastSuccess == 0 || lastAttempt <= lastSuccess || l.v.At.Sub(lastSuccess) <= outageMin {
		return
	}
	text := "last successful operation"
	if keys.HasKeys() {
		text += " on the failed keys"
	}
	l.steps = append(l.steps, eventStep(stepEvent, lastSuccess, text))
}

// addEvents adds the events of a violation that has no operations, and the failure itself.
func (l *stepList) addEvents() {
	events := l.v.Events
	failure := clip(l.v.Name())
	if isToldByEvents(l.v) {
		failure = events[len(events)-1].Text
		events = events[:len(events)-1]
	}
	for _, e := range head(events, opsMax) {
		if !strings.Contains(e.Text, l.v.Detail()) {
			l.steps = append(l.steps, eventStep(stepEvent, e.At, e.Text))
		}
	}
	l.omit(len(events)-opsMax, "event", "")
	l.steps = append(l.steps, eventStep(stepFailure, l.v.At, failure))
}

const (
	// requestStepsMax is the number of requests up to which all are listed.
	requestStepsMax = 15
	// shrunkRequestStepsMax is that number for a shrunk run, whose requests are all likely to matter.
	shrunkRequestStepsMax = 50
	// relatedRequestsMax is the number of requests that are listed from a larger run whose violation
	// has no counterexample.
	relatedRequestsMax = 5
	// requestMax bounds the text of a request or a response, in bytes.
	requestMax = 1500
)

// addRequests adds the requests, and the operations of the counterexample that belong to none of
// them, such as those of an imported history.
func (l *stepList) addRequests() {
	requests := l.selectRequests()
	steps := xslices.Map(requests, l.requestStep)
	for i := range l.v.Ops {
		o := &l.v.Ops[i]
		wrong := isWrong(l.v, o)
		if i >= opsMax && !wrong {
			continue
		}
		index := enclosingRequest(requests, o)
		if index < 0 {
			index = len(steps)
			steps = append(steps, l.requestStep(requestOf(o)))
			if whole := itemAt(l.v.Requests, i); whole != "" {
				steps[index].addNote("part of " + whole)
			}
		}

		s := &steps[index]
		s.Wrong = s.Wrong || wrong
		if !strings.HasPrefix(s.Code, clipTo(o.Call(), requestMax)) {
			s.addNote("the part that matters: " + o.Call() + " → " + o.Response())
		}
		s.addNote(itemAt(l.v.Notes, i))
		if o.Region != 0 {
			s.addNote(fmt.Sprintf("region %d, term %d, index %d", o.Region, o.Term, o.ApplyIndex))
		}
	}
	l.omit(len(l.v.Ops)-opsMax, "more operation", "of the counterexample")
	l.steps = append(l.steps, steps...)
}

// selectRequests returns the requests to list, and records the omission of the others.
func (l *stepList) selectRequests() []Request {
	all := l.d.Requests
	limit := requestStepsMax
	if l.d.isShrunk() {
		limit = shrunkRequestStepsMax
	}
	before := xslices.Filter(all, func(r Request) bool { return r.Involved || r.Sent <= l.end })
	// Without a counterexample, a request of the final checks may be the cause.
	if len(l.v.Ops) > 0 || len(before) > limit {
		before = slices.DeleteFunc(before, func(r Request) bool { return r.Final && !r.Involved })
	}
	if len(before) <= limit {
		l.omit(len(all)-len(before), "request", "after the failure or of the final checks")
		return before
	}
	l.omitsRequests = true
	chosen := tail(xslices.Filter(before, func(r Request) bool { return r.Involved }), opsMax)
	if len(l.v.Ops) > 0 || len(chosen) > 0 {
		l.omit(len(all)-len(chosen), "request", "outside the counterexample")
		return chosen
	}
	chosen = l.relatedRequests(before)
	l.omit(len(all)-len(chosen), "request", "of the workload")
	return chosen
}

// relatedRequests returns a few requests for a violation without a counterexample: those nearest to it
// that concern its keys. Single requests of the workload explain neither a failure on the healed system
// nor, unless it is a crash, a failure of a region as a whole.
func (l *stepList) relatedRequests(all []Request) []Request {
	isOfRegions := l.d.hasSeveralRegions() && !l.focus.Failed.HasKeys() && l.v.Stack == ""
	if l.stage.Kind == AfterStage || isOfRegions {
		return nil
	}
	interval := func(r Request) timeRange { return timeRange{from: r.Sent, to: r.Returned} }
	related := xslices.Filter(all, func(r Request) bool {
		return l.focus.Rate(world.Objects{Keys: r.Keys}, r.Sent, r.Returned) != Unrelated
	})
	if onKeys := xslices.Filter(related, func(r Request) bool { return len(r.Keys) > 0 }); len(onKeys) > 0 {
		related = onKeys
	}
	related = nearest(related, relatedRequestsMax, l.onset, interval)
	slices.Reverse(related) // simultaneous requests keep their order
	return related
}

// enclosingRequest returns the index of the request that an operation of the counterexample is a part
// of, or -1. The responses of a stream begin at any time during the request that receives them.
func enclosingRequest(requests []Request, o *checker.Op) int {
	for i, r := range slices.Backward(requests) {
		sameTime := r.Sent == o.Invoke && (r.Returned >= o.Return || isOpenEnded(o))
		within := r.Sent < o.Invoke && o.Return <= r.Returned
		if r.Involved && r.Client == o.ClientName() && (sameTime || within) {
			return i
		}
	}
	return -1
}

// requestOf returns an operation of the counterexample as a request of its own.
func requestOf(o *checker.Op) Request {
	return Request{
		Client:   o.ClientName(),
		Node:     world.NodeID(o.Store),
		Sent:     o.Invoke,
		Returned: o.Return,
		Text:     o.Call(),
		Response: responseOf(o),
		Involved: true,
	}
}

// responseOf returns the response of an operation, with its error.
func responseOf(o *checker.Op) string {
	if o.Err == "" {
		return o.Response()
	}
	return o.Response() + ": " + oneLine(o.Err)
}

// requestStep returns the step of a request.
func (l *stepList) requestStep(r Request) step {
	s := step{
		timeRange: timeRange{from: r.Sent, to: r.Returned},
		node:      r.Node,
		Kind:      stepRequest,
		Actor:     r.Client,
		Code:      clipTo(r.Text, requestMax),
		Result:    clipTo(cmp.Or(r.Response, "no response"), requestMax),
		Involved:  r.Involved,
	}
	if r.Node != 0 {
		s.Actor += " to " + l.d.nodeName(r.Node)
	}
	if r.Final {
		s.addNote("a final check, after all faults were healed")
	}
	return s
}

// addNote adds a note, unless it is empty or the step already has its text.
func (s *step) addNote(note string) {
	note = clipTo(note, requestMax)
	if !strings.Contains(s.Result, note) && !slices.Contains(s.Notes, note) {
		s.Notes = append(s.Notes, note)
	}
}
