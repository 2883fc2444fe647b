package report

import (
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"ordeal/checker"
	"ordeal/world"
)

// Dimensions of a drawing, in pixels.
const (
	leftMargin     = 52 // margin for the client names
	laneHeight     = 78 // the height of a client's lane
	boxHeight      = 60
	instantGap     = 16  // the minimum distance between two instants
	charWidth      = 7.3 // the width of a character
	smallCharWidth = 6.2 // the width of a small character
	boxPadding     = 22
	// centerToBaseline is the offset of a baseline that centers text vertically.
	centerToBaseline = 4
	// labelGap is the distance between a looping arrow and its label.
	labelGap = 4
	// The baselines of the lines of text, from the top of a box.
	callBaseline     = 20
	responseBaseline = 37
	clockBaseline    = 52
	// The widest drawings of the classes "narrow" and "medium".
	narrowWidthMax = 440
	mediumWidthMax = 900
)

// boxTextMax bounds a line of text in a box, in bytes.
const boxTextMax = 43

// responsePrefix precedes the response in a box.
const responsePrefix = "→ "

// drawing is a counterexample drawn as one lane per client. The time axis is not to scale: instants
// keep their order and are spaced as the text requires, and each box is labeled with its times.
type drawing struct {
	Width  int
	Height int
	// Class is the CSS class for the page width that the drawing needs.
	Class  string
	Lanes  []drawingLane
	Boxes  []drawingBox
	Arrows []drawingArrow
}

// drawingLane is a row of a drawing.
type drawingLane struct {
	// Name is the name of the client. It is "" in the additional rows of a client.
	Name string
	// Y is the vertical center of the row.
	Y int
	// Text is the baseline of the name.
	Text int
}

// drawingBox is the box of an operation. Coordinates are in pixels from the top left.
type drawingBox struct {
	// X is the left edge.
	X int
	// Y is the top edge.
	Y      int
	Width  int
	Height int
	// Call is the first line of text: the request.
	Call string
	// Response is the second line.
	Response string
	// Clock is the third line: the times.
	Clock string
	// TextX is the left edge of the text.
	TextX int
	// CallY is the baseline of Call.
	CallY int
	// ResponseY is the baseline of Response.
	ResponseY int
	// ClockY is the baseline of Clock.
	ClockY int
	// Class holds the CSS classes. The wrong operation has the class "subject".
	Class string
	// Open reports that the operation has no end, so the box extends to the right edge.
	Open bool
}

// drawingArrow is an ordering constraint between two operations.
type drawingArrow struct {
	// Line is SVG path data.
	Line string
	// Label is the text at TextX and TextY.
	Label string
	// TextX is the horizontal position of the label.
	TextX int
	// TextY is the baseline of the label.
	TextY int
}

// newDrawing lays out a violation. It returns nil if the violation has no operations or more than
// opsMax.
func newDrawing(v *checker.Violation) *drawing {
	if len(v.Ops) == 0 || len(v.Ops) > opsMax {
		return nil
	}
	rows, lanes := lanesOf(v)
	g := &drawing{Lanes: lanes, Height: laneHeight * len(lanes)}
	x, right := layoutInstants(v)
	g.Width = right + instantGap
	for i := range v.Ops {
		o := &v.Ops[i]
		top := laneHeight*rows[i] + (laneHeight-boxHeight)/2
		b := drawingBox{
			X:         x[o.Invoke],
			Y:         top,
			Height:    boxHeight,
			Call:      clipTo(o.Call(), boxTextMax),
			Response:  responsePrefix + clipTo(o.Response(), boxTextMax),
			Clock:     formatOpTimes(o),
			TextX:     x[o.Invoke] + boxPadding/2,
			CallY:     top + callBaseline,
			ResponseY: top + responseBaseline,
			ClockY:    top + clockBaseline,
			Class:     opClass(o),
			Open:      isOpenEnded(o),
		}
		if b.Open {
			b.Width = right + instantGap - b.X
		} else if o.Invoke == o.Return {
			b.Width = textWidth(o)
		} else {
			b.Width = x[o.Return] - b.X
		}
		if isWrong(v, o) {
			b.Class += " subject"
		}
		g.Boxes = append(g.Boxes, b)
	}

	for i, a := range v.Arrows {
		arrow := newArrow(&g.Boxes[a.From], &g.Boxes[a.To], i, a.Why)
		g.Arrows = append(g.Arrows, arrow)
		g.Width = max(g.Width, arrow.TextX+int(smallCharWidth*float64(len(a.Why)))+boxPadding)
	}
	g.Class = widthClass(g.Width)
	return g
}

// widthClass returns the CSS class of the pages on which a drawing of this width is legible,
// allowing for slight scaling. Narrower pages show only the table.
func widthClass(width int) string {
	switch {
	case width <= narrowWidthMax:
		return "narrow"
	case width <= mediumWidthMax:
		return "medium"
	default:
		return "wide"
	}
}

// clientsOf returns the clients of ops, in order of their first operation.
func clientsOf(ops []checker.Op) []int {
	return distinct(ops, func(o *checker.Op) int { return o.Client })
}

// lanesOf assigns each operation a row. A client's operations share a row unless they overlap, as
// those of one transaction do. Clients are ordered by their first operation, so that time runs down
// as well as to the right.
func lanesOf(v *checker.Violation) (rows []int, lanes []drawingLane) {
	rows = make([]int, len(v.Ops))
	var last []*checker.Op // the last operation in each row
	for _, c := range clientsOf(v.Ops) {
		first := len(last)
		for i := range v.Ops {
			o := &v.Ops[i]
			if o.Client != c {
				continue
			}
			free := func(l *checker.Op) bool { return !isOpenEnded(l) && l.Return <= o.Invoke && l.Invoke < o.Invoke }
			row := first + slices.IndexFunc(last[first:], free)
			if row < first { // none of the client's rows is free
				row = len(last)
				last = append(last, nil)
				lanes = append(lanes, drawingLane{
					Y:    laneHeight*row + laneHeight/2,
					Text: laneHeight*row + laneHeight/2 + centerToBaseline,
				})
			}
			rows[i] = row
			last[row] = o
		}
		lanes[first].Name = (&checker.Op{Client: c}).ClientName()
	}
	return rows, lanes
}

// newArrow returns the i-th arrow. It runs directly to a box that starts later, and otherwise loops
// around on the right, further out for larger i.
func newArrow(from, to *drawingBox, i int, label string) drawingArrow {
	x1 := from.X + from.Width
	y1 := from.Y + from.Height/2
	x2 := to.X
	y2 := to.Y + to.Height/2
	bend1 := x1 + instantGap
	bend2 := x2 - instantGap
	a := drawingArrow{TextX: (x1 + x2) / 2, TextY: (y1+y2)/2 + centerToBaseline, Label: label}
	if x2 < x1+instantGap {
		x2 = to.X + to.Width
		bend1 = max(x1, x2) + laneHeight*(i+1)
		bend2 = bend1
		// The midpoint of a cubic curve weighs each end with 1/8, and each control point with 3/8.
		a.TextX = (x1+x2)/8 + bend1*3/4 + labelGap
	}
	// The path is a cubic Bézier curve that leaves and enters the boxes horizontally.
	a.Line = fmt.Sprintf("M%d %dC%d %d %d %d %d %d", x1, y1, bend1, y1, bend2, y2, x2, y2)
	return a
}

// layoutInstants assigns an x coordinate to each instant: the smallest coordinate that leaves
// enough space for the text of every operation that ends at that instant. It also returns the right
// edge of the drawing.
func layoutInstants(v *checker.Violation) (x map[world.Time]int, right int) {
	var instants []world.Time
	for i := range v.Ops {
		instants = append(instants, v.Ops[i].Invoke)
		if !isOpenEnded(&v.Ops[i]) {
			instants = append(instants, v.Ops[i].Return)
		}
	}

	slices.Sort(instants)
	x = map[world.Time]int{}
	at := leftMargin
	for _, t := range slices.Compact(instants) {
		for i := range v.Ops {
			if o := &v.Ops[i]; !isOpenEnded(o) && o.Return == t && o.Invoke < t {
				at = max(at, x[o.Invoke]+textWidth(o))
			}
		}
		x[t] = at
		at += instantGap
	}

	right = at - instantGap
	for i := range v.Ops {
		if o := &v.Ops[i]; isOpenEnded(o) || o.Invoke == o.Return {
			right = max(right, x[o.Invoke]+textWidth(o))
		}
	}
	return x, right
}

// isOpenEnded reports whether an operation may take effect at any later time.
func isOpenEnded(o *checker.Op) bool {
	return o.Outcome == checker.Unknown || o.Return == checker.Never
}

// textWidth returns the width of an operation's text.
func textWidth(o *checker.Op) int {
	call := utf8.RuneCountInString(clipTo(o.Call(), boxTextMax))
	response := utf8.RuneCountInString(responsePrefix + clipTo(o.Response(), boxTextMax))
	clock := utf8.RuneCountInString(formatOpTimes(o))
	width := max(float64(max(call, response))*charWidth, float64(clock)*smallCharWidth)
	return int(width) + boxPadding
}

// formatOpTimes formats the interval of an operation, as in "4.210 – 4.215 s".
func formatOpTimes(o *checker.Op) string {
	from := strings.TrimSuffix(checker.Clock(o.Invoke), " s")
	if o.Return == checker.Never {
		return from + " s, still open"
	}
	return from + " – " + checker.Clock(o.Return)
}

// opClass returns the CSS class of an operation: its outcome unless it succeeded, and otherwise
// "read" or "write".
func opClass(o *checker.Op) string {
	switch {
	case o.Outcome != checker.Ok:
		return string(o.Outcome)
	case o.Kind == checker.Get || o.Kind == checker.Scan:
		return "read"
	default:
		return "write"
	}
}
