package report

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"ordeal/internal/xslices"
	"ordeal/world"
)

// A diagram shows the messages of some requests, or those around one step, as Lamport's diagrams do. Each node has a vertical
// line, and each message has a row, in the order of sending. Coordinates are in pixels.
type diagram struct {
	Width, Height int
	Lanes         []diagramLane
	Rows          []diagramRow
	// Marks holds the lines at which steps begin. Each has only Y, FromX and Text.
	Marks []diagramRow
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
	// Delayed is set if the message has taken at least delayMin.
	Lost, Delayed bool
}

const (
	// nearRows and farRows bound the rows on the two sides of a step. Most are on the side that
	// explains it: after a fault or an action, and before anything else.
	nearRows = 28
	farRows  = 10
	// requestRows bounds the attempts of one request, and also the messages between servers during it.
	requestRows = 12
	// delayMin is the travel time from which a message is marked as delayed.
	delayMin = 20 * time.Millisecond
	// diagramTextMax bounds the text of a row, in bytes.
	diagramTextMax = 110

	// The sizes of a diagram, in pixels.
	diagramTimeWidth = 110
	diagramLaneWidth = 56
	diagramRowHeight = 18
	diagramHeadSize  = 4
	diagramCharWidth = 7.3
)

// newDiagram returns the diagram of the messages around a step, or nil if there are none. It also returns nil
// for a step without a time, and for a request, which newPathDiagram shows.
func newDiagram(d *Data, s reportStep) *diagram {
	if d.Inspected == nil || s.from == 0 || s.Kind == stepRequest {
		return nil
	}
	all := d.Inspected.Messages
	middle := firstSentFrom(all, s.from)
	beforeMax, afterMax := nearRows, farRows
	if s.Kind == stepFault || s.Kind == stepAction || s.Kind == stepPlan {
		beforeMax, afterMax = farRows, nearRows
	}
	after := head(foldRepeats(head(all[middle:], messagesPerStep)), afterMax)
	before := tail(foldRepeats(tail(all[:middle], messagesPerStep)), max(beforeMax, nearRows-len(after)))
	return layOut(d, slices.Concat(before, after), []reportStep{s})
}

// newPathDiagram returns the diagram of the requests among the steps, or nil if none has a known path. It has
// their attempts, and the messages about the failed objects between the servers meanwhile. A run that was not
// inspected shows what its clients saw.
func newPathDiagram(d *Data, steps []reportStep) *diagram {
	var messages []repeatedMessage
	for _, s := range xslices.Filter(steps, func(s reportStep) bool { return s.Kind == stepRequest }) {
		attempts := d.attemptsOf(s.client, s.timeRange)
		var during []Message
		if d.Inspected != nil {
			all := d.Inspected.Messages
			isOfServers := func(m Message) bool { return len(attempts) == 0 || (m.From != Clients && m.To != Clients) }
			during = xslices.Filter(all[firstSentFrom(all, s.from):firstSentFrom(all, max(s.from, s.to))], isOfServers)
		}
		if len(attempts)+len(during) == 0 && s.node != 0 {
			attempts = []Attempt{s.asSeenByClient()}
		}
		if len(attempts) > requestRows {
			attempts = slices.Concat(head(attempts, requestRows/2), tail(attempts, requestRows/2))
		}
		var own []Message
		for _, a := range attempts {
			own = append(own, a.messages(d)...)
		}
		during = slices.DeleteFunc(during, func(m Message) bool { return slices.ContainsFunc(own, m.isSame) })
		for _, m := range append(foldRepeats(own), abridgeMessages(foldRepeats(during))...) {
			if !slices.ContainsFunc(messages, func(other repeatedMessage) bool { return m.isSame(other.Message) }) {
				messages = append(messages, m)
			}
		}
	}
	slices.SortStableFunc(messages, func(a, b repeatedMessage) int { return cmp.Compare(a.Sent, b.Sent) })
	return layOut(d, messages, xslices.Filter(steps, func(s reportStep) bool { return s.from > 0 }))
}

// layOut returns the diagram of messages and steps that are both sorted by time, or nil without messages.
func layOut(d *Data, messages []repeatedMessage, steps []reportStep) *diagram {
	if len(messages) == 0 {
		return nil
	}
	g := &diagram{Height: diagramRowHeight} // the names have the first row
	for i, name := range laneNames(d, messages) {
		g.Lanes = append(g.Lanes, diagramLane{Name: name, X: diagramTimeWidth + i*diagramLaneWidth})
	}
	g.TextX = diagramTimeWidth + len(g.Lanes)*diagramLaneWidth - diagramLaneWidth/2
	for len(messages)+len(steps) > 0 {
		g.Height += diagramRowHeight
		if len(messages) == 0 || (len(steps) > 0 && steps[0].from <= messages[0].Sent) {
			text := fmt.Sprint("step ", steps[0].Number)
			g.Marks = append(g.Marks, diagramRow{Y: g.Height, FromX: int(float64(len(text)+2) * diagramCharWidth), Text: text})
			steps = steps[1:]
			continue
		}
		g.addRow(messages[0], g.Height, d.hasSeveralRegions())
		messages = messages[1:]
	}
	g.Height += diagramRowHeight
	return g
}

// abridgeMessages returns at most requestRows of the messages during a request, in their order. A server may
// forward a slow request again long after its start. So the messages that were lost or name the failed objects
// come first, and then the last ones before the response.
func abridgeMessages(all []repeatedMessage) []repeatedMessage {
	var notable, indexes []int
	for i, m := range all {
		indexes = append(indexes, i)
		if m.About != "" || m.Loss != "" {
			notable = append(notable, i)
		}
	}
	const third = requestRows / 3
	kept := slices.Concat(head(notable, third), tail(notable, third), tail(indexes, third), indexes)
	kept = head(distinct(kept, func(i *int) int { return *i }), requestRows)
	slices.Sort(kept)
	return xslices.Map(kept, func(i int) repeatedMessage { return all[i] })
}

// laneNames returns the parties of the messages: first the clients and the nodes that have left the cluster,
// and then the other nodes in their order.
func laneNames(d *Data, messages []repeatedMessage) []string {
	var names []string
	for _, m := range messages {
		names = append(names, m.From, m.To)
	}
	order := xslices.Map(d.Nodes, func(n Node) string { return n.Name })
	names = xslices.SortedSet(names)
	slices.SortStableFunc(names, func(a, b string) int { return slices.Index(order, a) - slices.Index(order, b) })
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
	} else if took := m.Arrived.Sub(m.Sent); took >= delayMin {
		row.Delayed = true
		row.Text += fmt.Sprintf(" [took %v]", took.Round(time.Millisecond))
	}
	g.Rows = append(g.Rows, row)
	g.Width = max(g.Width, g.TextX+int(float64(len(row.Text))*diagramCharWidth))
}

// describeArrival returns a phrase such as "arrived at 1.000200 s", or the reason for a loss.
func describeArrival(m Message) string {
	if m.Loss != "" {
		return "never arrived: " + m.Loss
	}
	if m.Arrived == 0 {
		return "the time of its arrival is unknown"
	}
	return "arrived at " + exactTime(m.Arrived)
}

// exactTime formats a time to the microsecond.
func exactTime(t world.Time) string { return fmt.Sprintf("%.6f s", t.Seconds()) }
