package report

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"ordeal/checker"
	"ordeal/world"
)

// A StopPoint is a point of a run at which a debugger can stop.
type StopPoint struct {
	// At is the time on the run's clock.
	At world.Time
	// Node is the name of the node that is most concerned, or "" if the run has no nodes.
	Node string
	// Crash is set if the node is about to panic.
	Crash bool
}

// StopAtStep returns the start of the step with the given number in the report. The error completes
// a sentence about the number.
func (d *Data) StopAtStep(number int) (StopPoint, error) {
	if len(d.Violations) == 0 {
		return StopPoint{}, fmt.Errorf("is no step, because the verdict was %s", d.Verdict)
	}
	steps, _ := listSteps(d)
	if number < 1 || number > len(steps) {
		return StopPoint{}, fmt.Errorf("is no step of the report, which has steps 1 to %d", len(steps))
	}
	s := steps[number-1]
	if s.from == 0 {
		return StopPoint{}, errors.New("is a step without a time")
	}
	return StopPoint{At: s.from, Node: d.serverName(cmp.Or(s.node, d.failedNode()))}, nil
}

// StopAtFailure returns the point just before the first violation: the invocation of its wrong
// operation, or else its detection. Its time is 0 if the run has neither.
func (d *Data) StopAtFailure() StopPoint {
	m := StopPoint{Node: d.serverName(d.failedNode())}
	if len(d.Violations) == 0 {
		return m
	}
	v := &d.Violations[0]
	m.At = v.At
	m.Crash = strings.Contains(v.Stack, "goroutine ")
	if len(v.Ops) > 0 {
		m.At = wrongOp(v).Invoke
	}
	if waiting := d.waiting(1); len(waiting) > 0 && !slices.Contains(waiting[0].Nodes, m.Node) {
		m.Node = waiting[0].Nodes[0]
	}
	return m
}

// StopAtFirstStep returns the start of the first step that has a time. It returns StopAtFailure if
// no step precedes that.
func (d *Data) StopAtFirstStep() StopPoint {
	failure := d.StopAtFailure()
	for number := 1; number <= stepsMax; number++ {
		if m, err := d.StopAtStep(number); err == nil && m.At < failure.At {
			return m
		}
	}
	return failure
}

// wrongOp returns the operation of v that has the wrong response, or else its last one.
func wrongOp(v *checker.Violation) *checker.Op {
	for i := range v.Ops {
		if isWrong(v, &v.Ops[i]) {
			return &v.Ops[i]
		}
	}
	return &v.Ops[len(v.Ops)-1]
}

// failedNode returns the node that has given the wrong response, or else one that the first
// violation concerns, or 0.
func (d *Data) failedNode() world.NodeID {
	if len(d.Violations) == 0 {
		return 0
	}
	v := &d.Violations[0]
	concerned := itemAt(v.Objects().Nodes, 0)
	if len(v.Ops) == 0 {
		return concerned
	}
	wrong := wrongOp(v)
	request := itemAt(d.Requests, enclosingRequest(d.Requests, wrong))
	return cmp.Or(world.NodeID(wrong.Store), request.Node, concerned)
}

// serverName returns the name of a node or, for 0, that of the first one.
func (d *Data) serverName(id world.NodeID) string {
	if id == 0 {
		return itemAt(d.Nodes, 0).Name
	}
	return d.nodeName(id)
}
