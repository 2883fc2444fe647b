package report

import (
	"fmt"
	"slices"

	"ordeal/internal/xslices"
	"ordeal/world"
)

// A diagram shows the messages around one step, as Lamport's diagrams do. Each node has a vertical
// line, and each message has a row, in the order of sending. Coordinates are in pixels.
type diagram struct {
	Width, Height int
	Lanes         []diagramLane
	Rows          []diagramRow
	// StepY is the height at which the step begins.
	StepY int
	// TextX is where the texts of the messages begin.
	TextX int
	// Lost is the number of rows whose messages have not arrived.
	Lost int
}

// diagramLane is the line of one node.
type diagramLane struct {
	Name string
	X    int
}

// diagramRow is the arrow of one message.
type diagramRow struct {
	Y int
	// FromX is on the sender's line. ToX is on the receiver's, or short of it if the message was
	// lost.
	FromX, ToX int
	// Head is the path of the arrow's head, or of a cross.
	Head string
	Time string
	Text string
	// Detail is the tooltip.
	Detail string
	Lost   bool
}

const (
	// nearRows and farRows bound the rows on the two sides of a step. Most are on the side that
	// explains it: after a request or a fault, and before anything else.
	nearRows = 28
	farRows  = 10
	// diagramTextMax bounds the text of a row, in bytes.
	diagramTextMax = 110

	// The sizes of a diagram, in pixels.
	diagramTimeWidth = 110
	diagramLaneWidth = 56
	diagramRowHeight = 18
	diagramHeadSize  = 4
	diagramCharWidth = 7.3
)

// newDiagram returns the diagram of a step, or nil if there are no messages or the step has no
// time.
func newDiagram(d *Data, s reportStep) *diagram {
	if d.Inspected == nil || s.from == 0 {
		return nil
	}
	all := d.Inspected.Messages
	middle := firstSentFrom(all, s.from)
	beforeMax, afterMax := nearRows, farRows
	if s.Kind == stepRequest || s.Kind == stepFault || s.Kind == stepAction || s.Kind == stepPlan {
		beforeMax, afterMax = farRows, nearRows
	}
	later := all[middle:]
	after := head(foldRepeats(head(later, messagesPerStep)), afterMax)
	if s.Kind == stepRequest && s.to != Open {
		later = later[:firstSentFrom(later, s.to)] // what follows the response cannot explain it
		after = abridgeMessages(foldRepeats(later), afterMax)
	}
	before := tail(foldRepeats(tail(all[:middle], messagesPerStep)), max(beforeMax, nearRows-len(after)))
	messages := slices.Concat(before, after)
	if len(messages) == 0 {
		return nil
	}

	g := &diagram{}
	for i, name := range laneNames(d, messages) {
		g.Lanes = append(g.Lanes, diagramLane{Name: name, X: diagramTimeWidth + i*diagramLaneWidth})
	}
	g.TextX = diagramTimeWidth + len(g.Lanes)*diagramLaneWidth - diagramLaneWidth/2
	// The names and the step have a row each.
	g.StepY = (len(before) + 2) * diagramRowHeight
	g.Height = (len(messages) + 3) * diagramRowHeight
	for i, m := range messages {
		y := (i + 2) * diagramRowHeight
		if i >= len(before) {
			y += diagramRowHeight
		}
		g.addRow(m, y, d.hasSeveralRegions())
	}
	return g
}

// abridgeMessages returns at most n of the messages during a request, in their order. A server may forward
// a slow request again long after its start. So the messages between servers that name the failed
// objects come first, then the last ones before the response, and then the earliest.
func abridgeMessages(all []repeatedMessage, n int) []repeatedMessage {
	var named, indexes []int
	for i, m := range all {
		indexes = append(indexes, i)
		if m.About != "" && m.From != Clients && m.To != Clients {
			named = append(named, i)
		}
	}
	var kept []int
	for _, i := range slices.Concat(head(named, farRows/2), tail(named, farRows/2), tail(indexes, farRows), indexes) {
		if len(kept) < n && !slices.Contains(kept, i) {
			kept = append(kept, i)
		}
	}
	slices.Sort(kept)
	return xslices.Map(kept, func(i int) repeatedMessage { return all[i] })
}

// laneNames returns the parties of the messages: first the clients, and then the nodes in their
// order.
func laneNames(d *Data, messages []repeatedMessage) []string {
	var names []string
	for _, m := range messages {
		names = append(names, m.From, m.To)
	}
	order := append([]string{Clients}, xslices.Map(d.Nodes, func(n Node) string { return n.Name })...)
	rank := func(name string) int {
		if i := slices.Index(order, name); i >= 0 {
			return i
		}
		return len(order) // a node that has left the cluster
	}
	names = xslices.SortedSet(names)
	slices.SortStableFunc(names, func(a, b string) int { return rank(a) - rank(b) })
	return names
}

// addRow adds the arrow of a message at the given height.
func (g *diagram) addRow(m repeatedMessage, y int, withRegion bool) {
	laneX := func(name string) int {
		return xslices.Find(g.Lanes, func(l diagramLane) bool { return l.Name == name }).X
	}
	row := diagramRow{
		Y:      y,
		FromX:  laneX(m.From),
		ToX:    laneX(m.To),
		Time:   exactTime(m.Sent),
		Text:   clipTo(m.label(withRegion), diagramTextMax),
		Detail: m.From + " to " + m.To + ": " + m.label(withRegion) + "; " + describeArrival(m.Message),
		Lost:   m.Loss != "",
	}
	const size = diagramHeadSize
	direction := 1
	if row.ToX < row.FromX {
		direction = -1
	}
	row.Head = fmt.Sprintf("M%d %dl%d %dv%dz", row.ToX, y, -2*size*direction, -size, 2*size)
	if row.Lost {
		g.Lost++
		row.ToX -= direction * diagramLaneWidth / 3
		row.Head = fmt.Sprintf("M%d %dl%d %[3]dm0 %[4]dl%[4]d %[3]d", row.ToX-size, y-size, 2*size, -2*size)
		row.Text += " [" + m.Loss + "]"
	}
	g.Rows = append(g.Rows, row)
	g.Width = max(g.Width, g.TextX+int(float64(len(row.Text))*diagramCharWidth))
}

// describeArrival returns a phrase such as "arrived at 1.000200 s", or the reason for a loss.
func describeArrival(m Message) string {
	if m.Loss != "" {
		return "never arrived: " + m.Loss
	}
	return "arrived at " + exactTime(m.Arrived)
}

// exactTime formats a time to the microsecond.
func exactTime(t world.Time) string { return fmt.Sprintf("%.6f s", t.Seconds()) }
