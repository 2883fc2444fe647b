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

// The steps of a failure are one numbered sequence of requests, faults and events. A small run is
// listed completely. Of a large one, the steps are the counterexample and the latest faults, which
// are likely causes, not proven ones.

// Limits on the steps of each kind. The latest are kept.
const (
	// faultStepsMax applies unless shrinking has selected the faults.
	faultStepsMax = 6
	// shrunkFaultStepsMax applies if it has.
	shrunkFaultStepsMax = 30
	actionStepsMax      = 10
	leaderStepsMax      = 4
	// overlapsMax bounds the concurrent steps that one step names.
	overlapsMax = 5
)

// outageMin is the minimum time without a successful operation that counts as an outage.
const outageMin = time.Second

// Kinds of steps.
const (
	stepRequest   = "request"
	stepFault     = "fault"
	stepInvariant = "invariant"
	stepEvent     = "event"
	stepFailure   = "failure"
)

// step is a request, a fault or an event on the way to a violation.
type step struct {
	// timeRange starts at 0 if the time is unknown, and ends at Open if no response arrived.
	timeRange
	// node received the request. It is 0 if it is unknown, and in other kinds of steps.
	node world.NodeID

	// Number counts from 1.
	Number int
	// Kind is one of the kinds of steps above.
	Kind string
	// Actor names the client and the node of a request.
	Actor string
	// Code is the request, or the title of the fault.
	Code string
	// Text describes a fault or an event.
	Text string
	// Result is the response to a request, or the effect of a fault.
	Result string
	// Notes has details, such as the part of a request that matters.
	Notes []string
	// Involved marks a request of the counterexample.
	Involved bool
	// Wrong marks the request with the wrong response.
	Wrong bool
	// During names the earlier steps that were still in progress, or is "".
	During string
}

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
	// steps is in no particular order.
	steps []step
	// omissions describes what was left out.
	omissions []string
}

// listSteps returns the steps of the first violation, and phrases that describe what they omit.
func listSteps(d *Data) (steps []step, omissions []string) {
	v := &d.Violations[0]
	l := &stepList{d: d, v: v, end: cmp.Or(span(v).to, Open)}
	l.addFaults()
	l.addActions()
	l.addLeaders()
	l.addRequests()
	if d.Cause != nil {
		l.steps = append(l.steps, eventStep(stepInvariant, d.Cause.At, describeCause(d.Cause)))
	}
	if len(v.Ops) == 0 {
		l.addOutage()
		l.addEvents()
	}

	// Events without a time directly precede the failure.
	position := func(s step) world.Time {
		if s.Kind == stepFailure || (s.Kind == stepEvent && s.from == 0) {
			return Open
		}
		return s.from
	}
	slices.SortStableFunc(l.steps, func(a, b step) int { return cmp.Compare(position(a), position(b)) })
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
	return step{timeRange: timeRange{from: at, to: at}, Kind: kind, Text: clipTo(text, requestMax)}
}

// overlaps names the earlier steps that had not ended when s began.
func overlaps(s step, earlier []step) string {
	inProgress := func(e step) bool { return s.from > 0 && e.to > s.from }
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

// addLatest adds the limit steps that began last. thing names one of the others.
func (l *stepList) addLatest(steps []step, limit int, thing string) {
	slices.SortStableFunc(steps, func(a, b step) int { return cmp.Compare(a.from, b.from) })
	l.steps = append(l.steps, tail(steps, limit)...)
	l.omit(len(steps)-limit, "earlier "+thing, "")
}

// addFaults adds the faults that may have caused the violation.
func (l *stepList) addFaults() {
	var steps []step
	removed := 0
	for i, f := range l.d.Faults {
		if l.d.isRemoved(i) {
			removed++
		} else if l.mayBeCause(f) {
			steps = append(steps, step{
				timeRange: timeRange{from: f.From(), to: f.To()},
				Kind:      stepFault,
				Code:      clip(f.Fault),
				Text:      clip(itemAt(l.d.FaultDescriptions, i)),
				Result:    clip(f.Evidence),
			})
		}
	}
	limit := faultStepsMax
	if l.d.Shrinking != nil {
		limit = shrunkFaultStepsMax
	}
	l.addLatest(steps, limit, "fault")
	l.omit(removed, "fault", "that shrinking removed")
	l.omit(len(l.d.Faults)-removed-len(steps), "fault", "that came later or had no related effect")
}

// mayBeCause reports whether f preceded the violation, and either survived shrinking or may have
// had an effect that was not confined to other regions.
func (l *stepList) mayBeCause(f world.FaultRecord) bool {
	if f.From() > l.end {
		return false
	}
	if l.d.Shrinking != nil {
		return true
	}
	regions := l.v.Objects().Regions
	shared := slices.ContainsFunc(f.Regions, func(id uint64) bool { return slices.Contains(regions, id) })
	// Of overlapping faults, only one may be credited with the effect.
	inForce := f.Evidence != "" && f.To() >= span(l.v).from
	return (f.TookEffect || inForce) && (shared || len(f.Regions) == 0 || len(regions) == 0)
}

// addActions adds the actions that preceded the violation.
func (l *stepList) addActions() {
	var steps []step
	for _, a := range l.d.Actions {
		if a.At > l.end {
			continue
		}
		text := a.Text
		if a.Node != 0 {
			text = l.d.nodeName(a.Node) + ": " + text
		}
		steps = append(steps, eventStep(stepEvent, a.At, text))
	}
	l.addLatest(steps, actionStepsMax, "node event")
}

// addLeaders adds the elections that preceded the violation.
func (l *stepList) addLeaders() {
	var steps []step
	for _, leadership := range relevantLeaderships(l.d) {
		if leadership.from <= l.end {
			steps = append(steps, eventStep(stepEvent, max(leadership.from, 1), leadership.Text))
		}
	}
	l.addLatest(steps, leaderStepsMax, "leader change")
}

// addOutage adds the last successful operation, if clients kept trying long after it.
func (l *stepList) addOutage() {
	ops := l.d.ops()
	last := world.Time(0)
	for i := range ops {
		if ops[i].Outcome == checker.Ok {
			last = max(last, ops[i].Return)
		}
	}
	if last > 0 && l.v.At.Sub(last) > outageMin && ops[len(ops)-1].Invoke > last {
		l.steps = append(l.steps, eventStep(stepEvent, last, "last successful operation"))
	}
}

// addEvents adds the events of a violation that has no operations, and the failure itself.
func (l *stepList) addEvents() {
	events := l.v.Events
	failure, _ := splitTitle(l.v)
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
