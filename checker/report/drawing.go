package report

import (
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"ordeal/checker"
	"ordeal/world"
)

// Sizes of a drawing, in pixels.
const (
	drawnLeft  = 52 // room for the clients' names
	drawnLane  = 78 // the height of a client's lane
	drawnBox   = 60
	drawnGap   = 16  // the least distance between two moments
	drawnChar  = 7.3 // the width of a letter
	drawnSmall = 6.2 // and of a small one
	drawnPad   = 22
	// drawnTextMax bounds a line of text in a box, in bytes.
	drawnTextMax = 43
)

// drawing is a counter-example as clients over time. Moments are in their order and as far apart as the text needs:
// what matters is what came before what, and the times are written down.
type drawing struct {
	Width, Height int
	// Class says how wide a page must be for it.
	Class  string
	Lanes  []drawnClient
	Boxes  []drawnOp
	Arrows []drawnArrow
}

type drawnClient struct {
	Name    string
	Y, Text int
}

// drawnOp is an operation; Open says that it ends nowhere.
type drawnOp struct {
	X, Y, W              int
	Call, Answer, Clock  string
	Class                string
	Open                 bool
	TextX, Y1, Y2, Y3, H int
}

// drawnArrow says what must come before what. Its line is that of an SVG path.
type drawnArrow struct {
	Line string
	// TextX and TextY are where Why is written.
	TextX, TextY int
	Why          string
}

// newDrawing draws a violation, or returns nil if it has no operations, or more than anybody could look at.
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
		b := drawnOp{X: x[o.Invoke], Call: clipTo(o.Call(), drawnTextMax), Answer: "→ " + clipTo(o.Answer(), drawnTextMax), Clock: drawnClock(o), Class: drawnClass(o)}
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

// widthClass says on which pages a drawing of this width can be read: it may be scaled down a little. On narrower ones
// the table below it has to do.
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

// lanesOf gives each operation a row. Those of a client share one unless they overlap, as the operations of one
// transaction do. Clients come in the order of their first operations, so that time goes down as well as to the right.
func lanesOf(v *checker.Violation) (rows []int, lanes []drawnClient) {
	var clients []int
	for i := range v.Ops {
		if c := v.Ops[i].Client; !slices.Contains(clients, c) {
			clients = append(clients, c)
		}
	}
	rows = make([]int, len(v.Ops))
	var last []*checker.Op // of each row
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
		lanes[first].Name = (&checker.Op{Client: c}).Who()
	}
	return rows, lanes
}

// newArrow leads to a box that begins later straight on, and else around on the right, each further out than the one
// before.
func newArrow(from, to *drawnOp, i int, why string) drawnArrow {
	x1, y1, x2, y2 := from.X+from.W, from.Y+from.H/2, to.X, to.Y+to.H/2
	bend1, bend2 := x1+drawnGap, x2-drawnGap
	a := drawnArrow{TextX: (x1 + x2) / 2, TextY: (y1+y2)/2 + 4, Why: why}
	if x2 < x1+drawnGap {
		x2 = to.X + to.W
		bend1 = max(x1, x2) + drawnLane*(i+1)
		bend2 = bend1
		a.TextX = (x1+x2)/8 + bend1*3/4 + 4 // there the curve is
	}
	a.Line = fmt.Sprintf("M%d %dC%d %d %d %d %d %d", x1, y1, bend1, y1, bend2, y2, x2, y2)
	return a
}

// placeMoments gives each moment the least place at which everything that ends there has room for its text, and says
// where the last one is.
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
				at = max(at, x[o.Invoke]+roomOf(o))
			}
		}
		x[t] = at
		at += drawnGap
	}
	right = at - drawnGap
	for i := range v.Ops {
		if o := &v.Ops[i]; endless(o) || o.Invoke == o.Return {
			right = max(right, x[o.Invoke]+roomOf(o))
		}
	}
	return x, right
}

// endless says that an operation may take effect at any later time.
func endless(o *checker.Op) bool { return o.Outcome == checker.Unknown || o.Return == checker.Never }

// roomOf is the width that an operation's text takes.
func roomOf(o *checker.Op) int {
	letters := max(utf8.RuneCountInString(clipTo(o.Call(), drawnTextMax)), 2+utf8.RuneCountInString(clipTo(o.Answer(), drawnTextMax)))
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
