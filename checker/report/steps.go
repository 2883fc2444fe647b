package report

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"ordeal/checker"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// The steps of a failure are one short, numbered sequence, which the picture, the page, the issue,
// the terminal and the debugger share. It has the counterexample, and the causes that steps_causes.go
// chooses.

const (
	// stepsMax bounds the steps.
	stepsMax = 12
	// citedStepsMax bounds the requests and events of the violation itself, to leave room for
	// causes.
	citedStepsMax = 8
	// overlapsMax bounds the concurrent steps that one step names.
	overlapsMax = 5
	// requestMax bounds the text of a request or a response, in bytes.
	requestMax = 1500
)

// Kinds of steps.
const (
	stepRequest   = "request"
	stepFault     = "fault"
	stepChange    = "change"
	stepAction    = "action"
	stepPlan      = "plan"
	stepStage     = "stage"
	stepInvariant = "invariant"
	stepEvent     = "event"
	stepFailure   = "failure"
)

// reportStep is a request, a fault, a change, an action, a stage or an event on the way to a
// violation.
type reportStep struct {
	// timeRange starts at 0 if the time is unknown, and ends at Open if no response arrived.
	timeRange
	// node is the one of nodes that is most concerned, or 0.
	node world.NodeID
	// nodes lists the receiver of a request, the targets of a fault, or the nodes of a change or an
	// event.
	nodes []world.NodeID
	// regions lists those of a fault, an action or a change.
	regions []uint64
	// impairments lists those of a fault.
	impairments []world.Impairment
	// client has sent the request.
	client string
	// ops holds the indexes of a request's operations in the violation's Ops.
	ops []int
	// essence describes those operations if they are only a part of the request, and is ""
	// otherwise.
	essence string
	// annotation is the checker's note on the first of them, such as its line in a file, or "".
	annotation string
	// excerpt replaces annotation for a scan. It is the part of the response that matters.
	excerpt string
	// isUnknown is set for a request with an unknown outcome.
	isUnknown bool
	// hidden describes some attempts of a request; see Attempt.IsHidden.
	hidden []string
	// receivers lists the nodes that any attempt of a request has reached.
	receivers []world.NodeID
	// isNeeded is set if shrinking could not remove the step.
	isNeeded bool
	// isPrecursor is set if the step is a Precursor of the wrong response.
	isPrecursor bool

	// Number counts from 1.
	Number int
	// Kind is one of the kinds of steps above.
	Kind string
	// Label names the step in a few words, such as "partition".
	Label string
	// Actor names the client and the node of a request, or the step of the plan that has acted.
	Actor string
	// Code is the request, the title of the fault, or the line of the plan.
	Code string
	// Text describes any step other than a request.
	Text string
	// Result is the response to a request or an action, or the effect of a fault.
	Result string
	// Reason states why a step outside the counterexample is listed.
	Reason string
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
func (s reportStep) When() string {
	_, timeless := checker.FilePosition(s.from)
	from := fmt.Sprintf("%.3f", s.from.Seconds())
	to := fmt.Sprintf("%.3f", s.to.Seconds())
	switch {
	case timeless:
		return checker.Clock(s.from)
	case s.timeRange == timeRange{}:
		return ""
	case s.Kind == stepRequest && s.from < world.Time(time.Millisecond): // a history may count in any unit
		return checker.Clock(s.from)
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
	// stage is the stage of the violation, or zero if that is unknown.
	stage Stage
	// steps is in no particular order.
	steps []reportStep
	// omissions describes what was left out.
	omissions []string
}

// newStepList returns a list with the counterexample of the first violation.
func newStepList(d *Data) *stepList {
	v := &d.Violations[0]
	l := &stepList{d: d, v: v, end: endOf(v), stage: d.stageOf(v)}
	l.addCounterexample()
	for i := range l.steps {
		l.addAttempts(&l.steps[i])
	}
	return l
}

// listSteps returns the steps of the first violation, and phrases that describe what they omit.
func listSteps(d *Data) (steps []reportStep, omissions []string) {
	l := newStepList(d)
	causes := newFailurePath(l).causes()
	if d.Cause != nil {
		earlier := eventStep(stepInvariant, d.Cause.At, describeCause(d.Cause), d.Cause.Objects().Nodes...)
		l.steps = append(l.steps, earlier)
	}
	stages := l.stageSteps()
	chosen := chooseCauses(causes, stepsMax-len(l.steps)-len(stages))
	if len(l.v.Ops) == 0 && len(stages)+len(chosen)+len(l.steps) == 1 && l.stage != (Stage{}) {
		stages = []reportStep{stageStep(l.stage)} // the failure would be the only step
	}
	// Within one instant, a stage precedes its actions, and a cause its effect.
	l.steps = slices.Concat(stages, chosen, l.steps)
	l.countOmissions()

	// Events and steps of the plan without a time directly precede the failure.
	sortTime := func(s reportStep) world.Time {
		isUntimed := s.timeRange == timeRange{}
		if s.Kind == stepFailure || (isUntimed && (s.Kind == stepEvent || s.Kind == stepPlan)) {
			return Open
		}
		return s.from
	}
	slices.SortStableFunc(l.steps, func(a, b reportStep) int { return cmp.Compare(sortTime(a), sortTime(b)) })
	for i := range l.steps {
		l.steps[i].Number = i + 1
		l.steps[i].During = overlaps(l.steps[i], l.steps[:i])
	}
	return l.steps, l.omissions
}

// describeCause describes an earlier violation. One with a headline of its own is a separate
// finding about a server, whose details belong in another bug report.
func describeCause(v *checker.Violation) string {
	if v.Headline != "" {
		return v.Check + " (a separate finding, which may be unrelated)"
	}
	return v.Title()
}

// eventStep returns a step without a duration. It ignores a node that is 0.
func eventStep(kind string, at world.Time, text string, nodes ...world.NodeID) reportStep {
	s := reportStep{timeRange: instant(at), Kind: kind, Label: kind, Text: clipTo(text, requestMax)}
	s.nodes = xslices.Filter(nodes, func(n world.NodeID) bool { return n != 0 })
	s.node = itemAt(s.nodes, 0)
	return s
}

// overlaps names the earlier steps that had not ended when s began.
func overlaps(s reportStep, earlier []reportStep) string {
	// A stage lasts throughout its own steps, so naming it would add nothing.
	isStage := func(s reportStep) bool { return s.Kind == stepPlan || s.Kind == stepStage }
	inProgress := func(e reportStep) bool { return s.from > 0 && e.to > s.from && !isStage(e) }
	numbers := xslices.Select(earlier, inProgress, func(e reportStep) string { return strconv.Itoa(e.Number) })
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
		l.omissions = append(l.omissions, strings.TrimSpace(phrase.Plural(n, thing)+" "+qualifier))
	}
}

// relevantLeaderships returns a step for each leadership in the regions of the first violation, or
// in the only region.
func relevantLeaderships(d *Data) (all []reportStep) {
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
		s := reportStep{timeRange: timeRange{from: l.From, to: Open}, node: l.Store}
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

// countOmissions records how much of the run the steps leave out.
func (l *stepList) countOmissions() {
	listed := map[string]int{}
	for _, s := range l.steps {
		listed[s.Kind]++
	}
	faults := len(l.d.countedFaults())
	l.omit(faults-listed[stepFault], stepFault, "")
	l.omit(len(l.d.Changes)+len(l.d.Operators)-listed[stepChange], stepChange, "")
	l.omit(len(l.d.Faults)-faults-listed[stepAction], stepAction, "")
	l.omit(len(l.d.Requests)-listed[stepRequest], stepRequest, "")
}

// stageSteps returns the step of the plan in which the violation has occurred, unless a
// counterexample explains more. If the time is unknown, every step of the plan is a suspect, and
// they get half of the remaining steps.
func (l *stepList) stageSteps() []reportStep {
	if !isTimed(l.v) {
		isSuspect := func(s Stage) bool { return s.Step != 0 || s.Kind == WorkloadStage }
		all := xslices.Select(l.d.Stages, isSuspect, stageStep)
		limit := (stepsMax - len(l.steps)) / 2
		l.omit(len(all)-limit, "step", "of the plan")
		return head(all, limit)
	}
	if l.stage.Kind == AfterStage && len(l.v.Ops) == 0 {
		return []reportStep{stageStep(l.stage)}
	}
	return nil
}

// stageStep returns the step that introduces a stage.
func stageStep(s Stage) reportStep {
	introduction := reportStep{
		timeRange: timeRange{from: s.From, to: s.To},
		Kind:      stepStage,
		Label:     s.Name,
		Text:      s.About,
	}
	switch {
	case s.Step != 0:
		introduction.Kind = stepPlan
		introduction.Code = clip(s.Line)
	case s.Kind == CheckStage:
		introduction.Text = "the faults have ended, and the test begins its stage “" + s.Name + "”"
	}
	return introduction
}

// addCounterexample adds what the violation itself cites. Without operations, that ends with the
// failure.
func (l *stepList) addCounterexample() {
	if len(l.v.Ops) > 0 {
		l.steps = l.abridge(l.operationSteps())
		return
	}
	events := l.v.Events
	failure := eventStep(stepFailure, l.v.At, clip(l.v.Name()), l.v.Objects().Nodes...)
	if endsWithEvent(l.v) {
		last := events[len(events)-1]
		events = events[:len(events)-1]
		failure = eventStep(stepFailure, l.v.At, last.Text, cmp.Or(last.Node, failure.node))
	} else if l.v.JoinsEvents {
		events = nil // the only one is the message
	}
	cited := l.witnessSteps()
	for _, e := range events {
		cited = append(cited, eventStep(stepEvent, e.At, e.Text, e.Node))
	}
	l.steps = append(l.abridge(cited), failure)
}

// abridge shortens a long counterexample. It prefers the wrong response, the last write that was
// acknowledged before it, the members of a cycle, and then the steps at both ends.
func (l *stepList) abridge(cited []reportStep) []reportStep {
	l.omit(len(cited)-citedStepsMax, "more step", "of the counterexample")
	wrong := slices.IndexFunc(cited, func(s reportStep) bool { return s.Wrong })
	isInCycle := func(op int) bool {
		return slices.ContainsFunc(l.v.Arrows, func(a checker.Arrow) bool { return a.From == op || a.To == op })
	}
	var cycle, ends []int
	for i, s := range cited {
		if slices.ContainsFunc(s.ops, isInCycle) {
			cycle = append(cycle, i)
		}
		ends = append(ends, len(cited)-1-i, i)
	}
	var kept []int
	for _, i := range slices.Concat([]int{wrong, l.lastWrite(cited)}, cycle, ends) {
		if i >= 0 && len(kept) < citedStepsMax && !slices.Contains(kept, i) {
			kept = append(kept, i)
		}
	}
	slices.Sort(kept)
	return xslices.Map(kept, func(i int) reportStep { return cited[i] })
}

// lastWrite returns the index of the last step whose write was acknowledged before the wrong request began,
// or -1.
func (l *stepList) lastWrite(steps []reportStep) int {
	wrong := xslices.Find(steps, func(s reportStep) bool { return s.Wrong })
	isWrite := func(op int) bool { return l.v.Ops[op].Outcome == checker.Ok && !isRead(&l.v.Ops[op]) }
	for i, s := range slices.Backward(steps) {
		if s.to <= wrong.from && slices.ContainsFunc(s.ops, isWrite) {
			return i
		}
	}
	return -1
}

// isRead reports whether an operation is known to change nothing.
func isRead(o *checker.Op) bool { return o.Kind == checker.Get || o.Kind == checker.Scan }

// witnessSteps returns the requests that a violation without a counterexample cites.
func (l *stepList) witnessSteps() (steps []reportStep) {
	for i := range l.v.Witnesses {
		steps = append(steps, l.requestStep(requestOf(&l.v.Witnesses[i])))
	}
	if c := l.v.Call; c != nil {
		s := l.requestStep(Request{
			Client:   c.Client,
			Node:     c.Node,
			Sent:     c.Sent,
			Returned: c.Returned,
			Text:     c.Text,
			Response: c.Response,
			Involved: true,
		})
		s.Wrong = true
		steps = append(steps, s)
	}
	if len(steps) == 0 {
		return xslices.Select(l.d.Requests, func(r Request) bool { return r.Involved }, l.requestStep)
	}
	return steps
}

// operationSteps returns the requests of the counterexample in the order of sending. An operation
// or a transaction that belongs to no request, such as one of an imported history, is a step of its
// own.
func (l *stepList) operationSteps() []reportStep {
	requests := xslices.Filter(l.d.Requests, func(r Request) bool { return r.Involved })
	steps := xslices.Map(requests, l.requestStep)
	for i := range l.v.Ops {
		o := &l.v.Ops[i]
		index := enclosingRequest(requests, o)
		if index < 0 {
			index = slices.IndexFunc(steps, func(s reportStep) bool {
				return len(s.ops) > 0 && isSameTransaction(&l.v.Ops[s.ops[0]], o)
			})
		}
		if index < 0 {
			index = len(steps)
			steps = append(steps, l.requestStep(l.transactionOf(o)))
			if whole := itemAt(l.v.Requests, i); whole != "" {
				steps[index].addNote("part of " + whole)
			}
		}

		s := &steps[index]
		if len(s.ops) >= opsMax && !isWrong(l.v, o) {
			continue
		}
		s.ops = append(s.ops, i)
		if index < len(requests) && requests[index].Returned == Open && !isOpenEnded(o) {
			// A lasting request, such as a campaign, may have begun long before the responses that
			// matter.
			s.timeRange = spanOfOps(xslices.Map(s.ops, func(op int) checker.Op { return l.v.Ops[op] }))
			s.Result = clipTo(responseOf(o), requestMax)
		}
		s.Wrong = s.Wrong || isWrong(l.v, o)
		s.isUnknown = o.Outcome == checker.Unknown
		if s.node == 0 {
			l.setReceiver(s, world.NodeID(o.Store))
		}
		if index < len(requests) && !strings.HasPrefix(s.Code, clipTo(o.Call(), requestMax)) {
			part := o.Call() + " → " + o.Response()
			s.addNote("the part that matters: " + part)
			s.essence = strings.TrimPrefix(s.essence+"; "+part, "; ")
		}
		s.addNote(itemAt(l.v.Notes, i))
		if o.Kind == checker.Scan {
			s.excerpt = cmp.Or(s.excerpt, itemAt(l.v.Notes, i))
		} else {
			s.annotation = cmp.Or(s.annotation, itemAt(l.v.Notes, i))
		}
		if o.Region != 0 {
			s.addNote(fmt.Sprintf("region %d, term %d, index %d", o.Region, o.Term, o.ApplyIndex))
		}
	}
	slices.SortStableFunc(steps, func(a, b reportStep) int { return cmp.Compare(a.from, b.from) })
	return steps
}

// isSameTransaction reports whether two operations are parts of one transaction.
func isSameTransaction(a, b *checker.Op) bool {
	return a.ID != 0 && a.ID == b.ID && a.Client == b.Client && a.Invoke == b.Invoke
}

// transactionOf returns a request with all the operations that the counterexample has of o's
// transaction.
func (l *stepList) transactionOf(o *checker.Op) Request {
	r := requestOf(o)
	parts := xslices.Filter(l.v.Ops, func(other checker.Op) bool { return isSameTransaction(o, &other) })
	if len(parts) > 1 {
		r.Text = xslices.Join(parts, "; ", func(part checker.Op) string { return part.Call() })
		r.Response = xslices.Join(parts, "; ", func(part checker.Op) string { return responseOf(&part) })
	}
	return r
}

// enclosingRequest returns the index of the request that an operation of the counterexample is a
// part of, or -1. The responses of a stream begin at any time during the request that receives
// them.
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
func (l *stepList) requestStep(r Request) reportStep {
	s := reportStep{
		timeRange: timeRange{from: r.Sent, to: r.Returned},
		client:    r.Client,
		Kind:      stepRequest,
		Label:     clip(r.Text),
		Actor:     r.Client,
		Code:      clipTo(r.Text, requestMax),
		Result:    clipTo(cmp.Or(r.Response, "no response"), requestMax),
		Involved:  r.Involved,
	}
	l.setReceiver(&s, r.Node)
	if r.Final {
		s.addNote("a final check")
	}
	return s
}

// setReceiver names the node that has received a request, unless it is 0.
func (l *stepList) setReceiver(s *reportStep, node world.NodeID) {
	if node != 0 {
		s.node = node
		s.nodes = []world.NodeID{node}
		s.Actor = s.client + " to " + l.d.nodeName(node)
	}
}

// addNote adds a note, unless it is empty or the step already has its text.
func (s *reportStep) addNote(note string) {
	note = clipTo(note, requestMax)
	if !strings.Contains(s.Result, note) && !slices.Contains(s.Notes, note) {
		s.Notes = append(s.Notes, note)
	}
}
