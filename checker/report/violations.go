package report

import (
	"cmp"
	"fmt"
	"slices"

	"ordeal/checker"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// Limits on the violations of a page.
const (
	// violationsMax is the maximum number of violated properties that are shown.
	violationsMax = 10
	// opsMax is the maximum number of operations listed for one violation.
	opsMax = 60
	// picturesMax is the number of leading violations that can have porcupine's visualization.
	picturesMax = 3
	// pictureMax bounds one visualization, in bytes.
	pictureMax = 384 << 10
	// stackMax bounds a stack trace, in bytes.
	stackMax = 32 << 10
)

// The height of porcupine's visualization, in pixels, is a base plus one lane for each client, up
// to pictureLanesMax.
const (
	pictureBaseHeight = 100
	pictureLaneHeight = 50
	pictureLanesMax   = 10
)

// violation is the view of one violated property.
type violation struct {
	Check   string
	Message string
	Stack   string
	Sites   []Site
	// Times is the number of violations of this property, or "" if there is only one.
	Times string
	// Guarantee states the violated property.
	Guarantee string
	// Rows lists the operations of the counterexample.
	Rows []opRow
	// More is the number of operations that Rows omits.
	More int
	// Noted is set if any row has a note.
	Noted bool
	// Traced is set if any row has a node or a log position.
	Traced bool
	// Around describes concurrent faults and cluster changes.
	Around []string
	// Logs holds the log lines nearest to the violation.
	Logs []logRow
	// Mark is the index of the violation's timeline mark, or noMark.
	Mark int
	// Picture is porcupine's visualization as an HTML page, or "".
	Picture string
	// PictureHeight is the height of the visualization in pixels, with one lane per client.
	PictureHeight int
	// Lost explains why an existing visualization was omitted.
	Lost string
}

// noMark is the Mark of a violation whose time is unknown.
const noMark = -1

// opRow is an operation of a counterexample. Class is its CSS class.
type opRow struct {
	*checker.Op
	// Node names the node that received the operation, or is "".
	Node string
	// Request is the enclosing request, or "".
	Request string
	Note    string
	Class   string
}

// addViolations adds the first violation of each property, with the number of occurrences.
func (v *view) addViolations(d *Data, size pageLimits) {
	times := countViolations(d.Violations)
	// marks counts the timed violations, as newTimeline does when it assigns their marks.
	marks := 0
	for i := range d.Violations {
		from := &d.Violations[i]
		mark := noMark
		if isTimed(from) {
			mark = marks
			marks++
		}
		name := propertyName(from)
		listed := slices.ContainsFunc(v.Violations, func(shown violation) bool { return shown.Check == name })
		if listed || len(v.Violations) == violationsMax {
			continue
		}
		shown := newViolation(d, from, i < size.pictures)
		shown.Mark = mark
		if times[name] > 1 {
			shown.Times = formatCount(times[name])
		}
		v.Violations = append(v.Violations, shown)
	}
	v.MoreViolations = len(times) - len(v.Violations)
	v.Further = v.Violations[min(1, len(v.Violations)):]
}

// propertyName returns the name under which the page lists and counts a violation.
func propertyName(v *checker.Violation) string { return cmp.Or(v.Anomaly, v.Check) }

// countViolations returns the number of occurrences for each propertyName.
func countViolations(all []checker.Violation) map[string]int {
	times := map[string]int{}
	// counted holds the wrong responses so far. Several checkers may report the same one.
	counted := map[string]bool{}
	for i := range all {
		v := &all[i]
		name := propertyName(v)
		switch {
		case len(v.Ops) == 0 && v.Count > times[name]:
			// The first violation of an invariant carries the total count.
			times[name] = v.Count
		case len(v.Ops) > 0 && v.Wrong != 0:
			response := fmt.Sprint(name, v.Wrong)
			if !counted[response] {
				times[name]++
			}
			counted[response] = true
		case len(v.Ops) > 0 || v.Count == 0:
			times[name]++
		}
	}
	return times
}

// newViolation returns the view of one violation. Unless picture is set, a note replaces
// porcupine's visualization.
func newViolation(d *Data, from *checker.Violation, picture bool) violation {
	v := violation{
		Check:     propertyName(from),
		Message:   clip(from.Message),
		Rows:      opRows(d, from),
		Guarantee: guaranteeOf(d, from),
		Stack:     clipTo(from.Stack, stackMax),
		Sites:     d.sitesOf(from),
		Around:    violationContext(d, from),
		Logs:      logsAround(d, from),
	}

	if len(from.Ops) == 0 && from.Headline != "" {
		v.Message = clip(observed(from))
	}
	v.More = len(from.Ops) - len(v.Rows)
	v.Noted = slices.ContainsFunc(v.Rows, func(r opRow) bool { return r.Note != "" })
	v.Traced = slices.ContainsFunc(v.Rows, func(r opRow) bool { return r.Region != 0 || r.Node != "" })

	switch {
	case len(from.Picture) == 0:
	case !picture:
		v.Lost = "Porcupine's visualization is omitted to keep this file small."
	case len(from.Picture) > pictureMax:
		v.Lost = fmt.Sprintf("Porcupine's visualization is omitted because of its size (%d KiB).",
			len(from.Picture)>>10)
	default:
		v.Picture = string(from.Picture)
		lanes := min(len(clientsOf(from.Ops)), pictureLanesMax)
		v.PictureHeight = pictureBaseHeight + pictureLaneHeight*lanes
	}
	return v
}

// isWrong reports whether o is the operation of v that has the wrong response.
func isWrong(v *checker.Violation, o *checker.Op) bool { return o.ID != 0 && o.ID == v.Wrong }

// opRows returns the rows of the first opsMax operations of v and of the wrong one, which it marks.
func opRows(d *Data, v *checker.Violation) []opRow {
	var rows []opRow
	for i := range v.Ops {
		o := &v.Ops[i]
		if i >= opsMax && !isWrong(v, o) {
			continue
		}
		row := opRow{Op: o, Class: string(o.Outcome)}
		row.Request = clipTo(itemAt(v.Requests, i), requestMax)
		if o.Store != 0 {
			row.Node = d.nodeName(world.NodeID(o.Store))
		}
		row.Note = clip(itemAt(v.Notes, i))
		if isWrong(v, o) {
			row.Class += " wrong"
		}
		rows = append(rows, row)
	}
	return rows
}

// violationContext describes the faults during a violation other than the first.
func violationContext(d *Data, v *checker.Violation) []string {
	var faults []string
	// The steps already list the faults of the first violation.
	if from, to := Span(v); to != 0 && (len(d.Violations) == 0 || v != &d.Violations[0]) {
		faults = faultsAround(d, from, to)
	}
	if more := len(faults) - contextEventsMax; more > 0 {
		faults = append(faults[:contextEventsMax], "and "+phrase.Plural(more, "more fault"))
	}
	return faults
}

// faultsAround describes the faults that were in force at any time in [from, to].
func faultsAround(d *Data, from, to world.Time) []string {
	during := func(f world.FaultRecord) bool { return f.During(from, to) }
	return xslices.Select(d.countedFaults(), during, describeFault)
}

// describeFault returns a sentence with the title, the times and the evidence of a fault.
func describeFault(f world.FaultRecord) string {
	s := fmt.Sprintf("Fault %s, %s to %s", f.Title(), checker.Clock(f.From()), checker.Clock(f.To()))
	if f.Evidence != "" {
		s += ": " + f.Evidence
	}
	return clip(s + ".")
}
