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
	drawnLeft  = 52 // margin for the client names
	drawnLane  = 78 // the height of a client's lane
	drawnBox   = 60
	drawnGap   = 16  // the minimum distance between two instants
	drawnChar  = 7.3 // the width of a character
	drawnSmall = 6.2 // the width of a small character
	drawnPad   = 22
	// drawnTextMax bounds a line of text in a box, in bytes.
	drawnTextMax = 43
)

// drawing is a counterexample drawn as one lane per client. The time axis is not to scale: instants
// keep their order and are spaced as the text requires, and each box is labeled with its times.
type drawing struct {
	Width, Height int
	// Class is the CSS class for the page width that the drawing needs.
	Class  string
	Lanes  []drawnClient
	Boxes  []drawnOp
	Arrows []drawnArrow
}

type drawnClient struct {
	Name    string
	Y, Text int
}

// drawnOp is the box of an operation. Open reports that it has no end.
type drawnOp struct {
	X, Y, W              int
	Call, Answer, Clock  string
	Class                string
	Open                 bool
	TextX, Y1, Y2, Y3, H int
}

// drawnArrow is an ordering constraint between two operations. Line is SVG path data.
type drawnArrow struct {
	Line string
	// TextX and TextY are the position of the label Why.
	TextX, TextY int
	Why          string
}

// newDrawing lays out a violation. It returns nil if the violation has no operations or more than
// opsMax.
func newDrawing(v *checker.Violation) *drawing {
	if len(v.Ops) == 0 || len(v.Ops) > opsMax {
		return nil
	}
	rows, lanes := lanesOf(v)
	g := &drawing{Lanes: lanes, Height: drawnLane * len(lanes)}
	x, right := placeMoments(v)
	g.Width = right + drawnGap
	for i := range v.Ops {
		o := &v.Ops[i]
		b := drawnOp{X: x[o.Invoke], Call: clipTo(o.Call(), drawnTextMax), Answer: "→ " + clipTo(o.Response(), drawnTextMax), Clock: drawnClock(o), Class: drawnClass(o)}
		if b.Open = endless(o); b.Open {
			b.W = right + drawnGap - b.X
		} else {
			b.W = x[o.Return] - b.X
		}
		if o.ID != 0 && o.ID == v.Wrong {
			b.Class += " subject"
		}
		top := drawnLane*rows[i] + (drawnLane-drawnBox)/2
		b.Y, b.H, b.TextX, b.Y1, b.Y2, b.Y3 = top, drawnBox, b.X+drawnPad/2, top+20, top+37, top+52
		g.Boxes = append(g.Boxes, b)
	}
	for i, a := range v.Arrows {
		arrow := newArrow(&g.Boxes[a.From], &g.Boxes[a.To], i, a.Why)
		g.Arrows = append(g.Arrows, arrow)
		g.Width = max(g.Width, arrow.TextX+int(drawnSmall*float64(len(a.Why)))+drawnPad)
	}
	g.Class = widthClass(g.Width)
	return g
}

// widthClass returns the CSS class of the pages on which a drawing of this width is legible,
// allowing for slight scaling. Narrower pages show only the table.
func widthClass(width int) string {
	switch {
	case width <= 440:
		return "narrow"
	case width <= 900:
		return "medium"
	default:
		return "wide"
	}
}

// lanesOf assigns each operation a row. A client's operations share a row unless they overlap, as
// those of one transaction do. Clients are ordered by their first operation, so that time runs down
// as well as to the right.
func lanesOf(v *checker.Violation) (rows []int, lanes []drawnClient) {
	var clients []int
	for i := range v.Ops {
		if c := v.Ops[i].Client; !slices.Contains(clients, c) {
			clients = append(clients, c)
		}
	}
	rows = make([]int, len(v.Ops))
	var last []*checker.Op // the last operation in each row
	for _, c := range clients {
		first := len(last)
		for i := range v.Ops {
			o := &v.Ops[i]
			if o.Client != c {
				continue
			}
			free := func(l *checker.Op) bool { return !endless(l) && l.Return <= o.Invoke && l.Invoke < o.Invoke }
			row := first + slices.IndexFunc(last[first:], free)
			if row < first {
				row = len(last)
				last = append(last, nil)
				lanes = append(lanes, drawnClient{Y: drawnLane*row + drawnLane/2, Text: drawnLane*row + drawnLane/2 + 4})
			}
			rows[i], last[row] = row, o
		}
		lanes[first].Name = (&checker.Op{Client: c}).ClientName()
	}
	return rows, lanes
}

// newArrow returns the i-th arrow. It runs directly to a box that starts later, and otherwise loops
// around on the right, further out for larger i.
func newArrow(from, to *drawnOp, i int, why string) drawnArrow {
	x1, y1, x2, y2 := from.X+from.W, from.Y+from.H/2, to.X, to.Y+to.H/2
	bend1, bend2 := x1+drawnGap, x2-drawnGap
	a := drawnArrow{TextX: (x1 + x2) / 2, TextY: (y1+y2)/2 + 4, Why: why}
	if x2 < x1+drawnGap {
		x2 = to.X + to.W
		bend1 = max(x1, x2) + drawnLane*(i+1)
		bend2 = bend1
		a.TextX = (x1+x2)/8 + bend1*3/4 + 4 // the apex of the curve
	}
	a.Line = fmt.Sprintf("M%d %dC%d %d %d %d %d %d", x1, y1, bend1, y1, bend2, y2, x2, y2)
	return a
}

// placeMoments assigns each instant the smallest x at which the text of all operations that end
// there fits. It also returns the right edge.
func placeMoments(v *checker.Violation) (x map[world.Time]int, right int) {
	var moments []world.Time
	for i := range v.Ops {
		moments = append(moments, v.Ops[i].Invoke)
		if !endless(&v.Ops[i]) {
			moments = append(moments, v.Ops[i].Return)
		}
	}
	slices.Sort(moments)
	x = map[world.Time]int{}
	at := drawnLeft
	for _, t := range slices.Compact(moments) {
		for i := range v.Ops {
			if o := &v.Ops[i]; !endless(o) && o.Return == t && o.Invoke < t {
				at = max(at, x[o.Invoke]+textWidth(o))
			}
		}
		x[t] = at
		at += drawnGap
	}
	right = at - drawnGap
	for i := range v.Ops {
		if o := &v.Ops[i]; endless(o) || o.Invoke == o.Return {
			right = max(right, x[o.Invoke]+textWidth(o))
		}
	}
	return x, right
}

// endless reports whether an operation may take effect at any later time.
func endless(o *checker.Op) bool { return o.Outcome == checker.Unknown || o.Return == checker.Never }

// textWidth returns the width of an operation's text.
func textWidth(o *checker.Op) int {
	letters := max(utf8.RuneCountInString(clipTo(o.Call(), drawnTextMax)), 2+utf8.RuneCountInString(clipTo(o.Response(), drawnTextMax)))
	return int(max(float64(letters)*drawnChar, float64(utf8.RuneCountInString(drawnClock(o)))*drawnSmall)) + drawnPad
}

func drawnClock(o *checker.Op) string {
	from := strings.TrimSuffix(checker.Clock(o.Invoke), " s")
	if o.Return == checker.Never {
		return from + " s, still open"
	}
	return from + " – " + checker.Clock(o.Return)
}

func drawnClass(o *checker.Op) string {
	switch {
	case o.Outcome != checker.Ok:
		return string(o.Outcome)
	case o.Kind == checker.Get || o.Kind == checker.Scan:
		return "read"
	default:
		return "write"
	}
}
