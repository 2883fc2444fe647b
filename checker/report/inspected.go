package report

import (
	"cmp"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"ordeal/checker"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// Inspected holds the evidence that is too costly to collect in every run. An exact replay of a failed
// run adds it.
type Inspected struct {
	// Messages holds the result of SelectMessages.
	Messages []Message
	// Waiting lists the goroutines that were blocked at the time of the first violation, the most
	// suspicious first.
	Waiting []WaitingGroup
}

// Frame is a call on a stack.
type Frame struct {
	// Function is the full name, such as "net/http.(*Server).Serve".
	Function string
	// File is the path of the source file.
	File string
	Line int
}

// Name returns the name of the function without the directory of its package.
func (f Frame) Name() string {
	outsideTypes, _, _ := strings.Cut(f.Function, "[")
	return f.Function[strings.LastIndex(outsideTypes, "/")+1:]
}

// Position returns the line with the end of its file's path, such as "system/store/read.go:41". That end has
// the directories that are also in the import path, and at least one. It is usually relative to the module.
func (f Frame) Position() string {
	parents := strings.TrimSuffix(f.Function, f.Name()) // of the package, each followed by a slash
	dir := path.Dir(f.File)
	shown := path.Join(path.Base(dir), path.Base(f.File))
	for parents = path.Clean(parents); strings.Contains(parents, "/"); parents = path.Dir(parents) {
		if dir = path.Dir(dir); path.Base(dir) != path.Base(parents) {
			break
		}
		shown = path.Join(path.Base(dir), shown)
	}
	return fmt.Sprintf("%s:%d", shown, f.Line)
}

// String returns the position and the name.
func (f Frame) String() string { return f.Position() + " in " + f.Name() }

// WaitingGroup is a set of blocked goroutines with the same innermost line of the server.
type WaitingGroup struct {
	// Nodes names the nodes that have such goroutines.
	Nodes []string
	// Count is the number of goroutines on all those nodes.
	Count int
	// Reason is the runtime's reason for the wait, such as "sync.Mutex.Lock" or "chan send".
	Reason string
	// Longest is the simulated time for which the oldest of them has waited.
	Longest time.Duration
	// Stuck is set if such a wait should have been brief, as one for a lock.
	Stuck bool
	// Idle is set if the wait is no clue, because it is brief or began with the process.
	Idle bool
	// Frames is the stack of that goroutine, from the server's innermost line. It is not empty.
	Frames []Frame
}

// String describes the group in one line.
func (g WaitingGroup) String() string {
	subject := plural(g.Count, "goroutine")
	if len(g.Nodes) > 0 {
		subject += " on " + strings.Join(g.Nodes, ", ")
	}
	longest := g.Longest.Round(time.Millisecond)
	return fmt.Sprintf("%s waited up to %v in %s at %v", subject, longest, g.Reason, g.Frames[0])
}

const (
	// waitingShownMax and waitingPrintedMax bound the groups of goroutines in a report and in a terminal.
	waitingShownMax   = 12
	waitingPrintedMax = 3
)

// waiting returns the first groups of Inspected.Waiting if the first violation is a failure of progress.
// Any server has goroutines that wait for work, so they would only distract from other failures.
func (d *Data) waiting(limit int) []WaitingGroup {
	if d.Inspected == nil || len(d.Violations) == 0 || !d.Violations[0].ConcernsProgress() {
		return nil
	}
	return head(d.Inspected.Waiting, limit)
}

// Locations returns a few lines about the goroutines that were blocked at a failure of progress. It
// returns nil unless the run was inspected.
func (d *Data) Locations() []string {
	waiting := xslices.Filter(d.waiting(waitingPrintedMax), func(g WaitingGroup) bool { return !g.Idle })
	if len(waiting) > 0 && waiting[0].Stuck {
		waiting = xslices.Filter(waiting, func(g WaitingGroup) bool { return g.Stuck })
	}
	return xslices.Map(waiting, WaitingGroup.String)
}

// A StopPoint is a point of a run at which a debugger can stop.
type StopPoint struct {
	// At is the time on the run's clock.
	At world.Time
	// Node is the name of the node that is most concerned, or "" if the run has no nodes.
	Node string
	// Crash is set if the node is about to panic.
	Crash bool
}

// StopAtStep returns the start of the step with the given number in the report. The error completes a
// sentence about the number.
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

// StopAtFirstStep returns the start of the first step that has a time. It returns StopAtFailure if no
// step precedes that.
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

// failedNode returns the node that has given the wrong response, or else one that the first violation
// concerns, or 0.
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
