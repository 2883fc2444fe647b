package report

import (
	"cmp"
	"fmt"
	"slices"

	"ordeal/checker"
	"ordeal/world"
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
	// Times is the number of violations of this property, or "" if there is only one.
	Times string
	// Guarantee states the violated property.
	Guarantee string
	// Drawing is nil if there are no operations, or too many.
	Drawing *drawing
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
	// Mark is the index of the violation's timeline mark, or -1 if it has none.
	Mark int
	// Picture is porcupine's visualization as an HTML page, or "".
	Picture string
	// PictureHeight is the height of the visualization in pixels, with one lane per client.
	PictureHeight int
	// Lost explains why an existing visualization was omitted.
	Lost string
}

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
	// mark counts the timed violations, as newTimeline does when it assigns their marks.
	mark := -1
	times := map[string]int{}
	// counted holds the wrong responses so far. Several checkers may report the same one.
	counted := map[string]bool{}
	for i := range d.Violations {
		from := &d.Violations[i]
		if isTimed(from) {
			mark++
		}
		name := cmp.Or(from.Anomaly, from.Check)
		if len(from.Ops) == 0 && from.Count > times[name] {
			// The first violation of an invariant carries the total count.
			times[name] = from.Count
		} else if response := fmt.Sprint(name, from.Wrong); len(from.Ops) > 0 && from.Wrong != 0 {
			if !counted[response] {
				times[name]++
			}
			counted[response] = true
		} else if len(from.Ops) > 0 || from.Count == 0 {
			times[name]++
		}
		listed := slices.ContainsFunc(v.Violations, func(v violation) bool { return v.Check == name })
		if listed || len(v.Violations) == violationsMax {
			continue
		}
		shown := newViolation(d, from, i < size.pictures)
		shown.Mark = -1
		if isTimed(from) {
			shown.Mark = mark
		}
		v.Violations = append(v.Violations, shown)
	}

	v.MoreViolations = len(times) - len(v.Violations)
	for i := range v.Violations {
		if n := times[v.Violations[i].Check]; n > 1 {
			v.Violations[i].Times = formatCount(n)
		}
	}
	v.Further = v.Violations[min(1, len(v.Violations)):]
}

// newViolation returns the view of one violation. Unless picture is set, a note replaces
// porcupine's visualization.
func newViolation(d *Data, from *checker.Violation, picture bool) violation {
	v := violation{
		Check:     cmp.Or(from.Anomaly, from.Check),
		Message:   clip(from.Message),
		Drawing:   newDrawing(from),
		Rows:      opRows(d, from),
		Guarantee: guaranteeOf(d, from),
		Stack:     clipTo(from.Stack, stackMax),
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

// opRows returns the rows of the first opsMax operations of v, and marks the wrong one.
func opRows(d *Data, v *checker.Violation) []opRow {
	var rows []opRow
	for i := range head(v.Ops, opsMax) {
		o := &v.Ops[i]
		row := opRow{Op: o, Class: string(o.Outcome)}
		row.Request = clipTo(itemAt(v.Requests, i), requestMax)
		if o.Store != 0 {
			row.Node = d.nodeName(world.NodeID(o.Store))
		}
		if i < len(v.Notes) {
			row.Note = clip(v.Notes[i])
		}
		if o.ID != 0 && o.ID == v.Wrong {
			row.Class += " wrong"
		}
		rows = append(rows, row)
	}
	return rows
}
