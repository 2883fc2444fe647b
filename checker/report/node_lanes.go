package report

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"ordeal/internal/xslices"
	"ordeal/world"
)

// clusterLane is the name of the lane for what concerns no particular node.
const clusterLane = "cluster"

// nodeLane is the lane of one node on the timeline.
type nodeLane struct {
	Name  string     `json:"name"`
	Items []laneItem `json:"items"`
}

// laneItem is an interval in a lane.
type laneItem struct {
	// Style is "leader", "fault", "idle" for a fault without effect, "removed" for one that shrinking
	// removed, "action", "request" or "wrong".
	Style string `json:"style"`
	From  int64  `json:"from"`
	To    int64  `json:"to"`
	// Label is drawn if it fits.
	Label string `json:"label"`
	// Text is the tooltip.
	Text string `json:"text"`
}

// packLanes fills in the lanes of the nodes: their leaderships, their faults, and the requests among
// the steps of the first violation.
func (p *timelineData) packLanes(d *Data) {
	p.Lanes = []nodeLane{}
	for _, n := range d.Nodes {
		p.Lanes = append(p.Lanes, nodeLane{Name: n.Name, Items: []laneItem{}})
	}
	for _, s := range head(relevantLeaderships(d), faultsDrawnMax) {
		p.addToLane(d, s.node, s.timeRange, laneItem{Style: "leader", Text: s.Text})
	}
	for i, f := range head(d.Faults, faultsDrawnMax) {
		item := laneItem{Style: "fault", Label: clip(kindOf(f.Fault)), Text: clip(f.Fault + "\n" + f.Evidence)}
		if d.isRemoved(i) {
			item.Style = "removed"
			item.Text += "\nremoved by shrinking"
		} else if !f.TookEffect && d.Shrinking == nil {
			item.Style = "idle"
			item.Text += "\nno effect"
		}
		for _, id := range nodesOfFault(d, f) {
			p.addToLane(d, id, timeRange{from: f.From(), to: f.To()}, item)
		}
	}
	for _, a := range head(d.Actions, faultsDrawnMax) {
		p.addToLane(d, a.Node, timeRange{from: a.At, to: a.At}, laneItem{Style: "action", Text: clip(a.Text)})
	}
	if len(d.Violations) == 0 || d.Source != "" {
		return
	}

	steps, _ := listSteps(d)
	for _, s := range xslices.Filter(steps, func(s step) bool { return s.Kind == stepRequest }) {
		text := fmt.Sprintf("step %d, %s: %s\n→ %s", s.Number, s.Actor, clip(s.Code), clip(s.Result))
		item := laneItem{Style: "request", Label: fmt.Sprint(s.Number), Text: text}
		if s.Wrong {
			item.Style = "wrong"
		}
		p.addToLane(d, s.node, s.timeRange, item)
	}
}

// addToLane adds an item to the lane of a node, or to clusterLane if id is 0.
func (p *timelineData) addToLane(d *Data, id world.NodeID, during timeRange, item laneItem) {
	name := clusterLane
	if id != 0 {
		name = d.nodeName(id)
	}
	at := slices.IndexFunc(p.Lanes, func(l nodeLane) bool { return l.Name == name })
	if at < 0 {
		at = len(p.Lanes)
		p.Lanes = append(p.Lanes, nodeLane{Name: name})
	}
	item.From = micros(during.from - p.start)
	item.To = p.End
	if during.to != Open {
		item.To = micros(during.to - p.start)
	}
	p.Lanes[at].Items = append(p.Lanes[at].Items, item)
}

// namePattern matches a word that may be the name of a node.
var namePattern = regexp.MustCompile(`\w+(?:-\w+)*`)

// nodesOfFault returns the nodes that a fault or its evidence names, or the ID 0 if there are none.
// The nodes of a partition are those on its first side.
func nodesOfFault(d *Data, f world.FaultRecord) []world.NodeID {
	evidence, _, _ := strings.Cut(f.Evidence, " | ")
	words := namePattern.FindAllString(f.Fault+" "+evidence, -1)
	isNamed := func(n Node) bool { return slices.Contains(words, n.Name) }
	ids := xslices.Select(d.Nodes, isNamed, func(n Node) world.NodeID { return n.ID })
	if len(ids) == 0 {
		return []world.NodeID{0}
	}
	return ids
}
