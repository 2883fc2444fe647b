package report

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"ordeal/internal/xslices"
	"ordeal/world"
)

// Names of the lanes that belong to no node. Each kind of step has a lane too, for its requests.
const (
	// clusterLane has what concerns no particular node.
	clusterLane = "cluster"
	// planLane has the stages of the run.
	planLane = "plan"
)

// nodeLane is the lane of one node on the timeline.
type nodeLane struct {
	Name  string     `json:"name"`
	Items []laneItem `json:"items"`
}

// laneItem is an interval in a lane.
type laneItem struct {
	// Style is "leader", "fault", "idle" for a fault without effect, "removed" for one that
	// shrinking removed, "step" for a step of the plan, "stage" for another stage, "action",
	// "request" or "wrong".
	Style string `json:"style"`
	From  int64  `json:"from"`
	To    int64  `json:"to"`
	// Label is drawn if it fits.
	Label string `json:"label"`
	// Text is the tooltip.
	Text string `json:"text"`
}

// packLanes fills in the lane of the plan, and those of the nodes: their leaderships, their faults,
// at most actionsMax actions, and the requests among the steps of the first violation.
func (p *timelineData) packLanes(d *Data, actionsMax int) {
	p.Lanes = []nodeLane{}
	for _, s := range d.Stages {
		item := laneItem{Style: "stage", Label: s.Name, Text: clip(cmp.Or(s.Line, s.Name) + "\n" + s.About)}
		if s.Step != 0 {
			item.Style = "step"
		}
		p.addToLane(planLane, timeRange{from: s.From, to: s.To}, item)
	}
	for _, n := range d.Nodes {
		p.Lanes = append(p.Lanes, nodeLane{Name: n.Name, Items: []laneItem{}})
	}
	for _, s := range head(relevantLeaderships(d), faultsDrawnMax) {
		p.addToLane(d.laneOf(s.node), s.timeRange, laneItem{Style: "leader", Text: s.Text})
	}
	for _, f := range faultRows(d, faultsDrawnMax) {
		item := laneItem{Style: "fault", Label: clip(f.Kind)}
		if f.Removed {
			item.Style = "removed"
			item.Text = "\nremoved by shrinking"
		} else if f.Inert() && d.Shrinking == nil {
			item.Style = "idle"
			item.Text = "\nno effect"
		}
		p.addRecord(d, f.FaultRecord, item)
	}
	others := xslices.Filter(d.Faults, func(f world.FaultRecord) bool { return !f.IsFault() })
	for _, f := range nearestToFailure(d, others, actionsMax, intervalOf) {
		p.addRecord(d, f, laneItem{Style: "action"})
	}
	if len(d.Violations) == 0 || d.Source != "" {
		return
	}

	steps, _ := listSteps(d)
	for _, s := range xslices.Filter(steps, func(s reportStep) bool { return s.Kind == stepRequest }) {
		text := fmt.Sprintf("step %d, %s: %s\n→ %s", s.Number, s.Actor, clip(s.Code), clip(s.Result))
		item := laneItem{Style: "request", Label: fmt.Sprint(s.Number), Text: text}
		if s.Wrong {
			item.Style = "wrong"
		}
		p.addToLane(d.laneOf(s.node), s.timeRange, item)
	}
}

// addRecord adds an item for a record to the lanes of the servers that it has disturbed, or else to
// that of its step. The item's text follows that of the record.
func (p *timelineData) addRecord(d *Data, f world.FaultRecord, item laneItem) {
	item.Text = strings.TrimSpace(clip(f.Title())+"\n"+clip(f.Evidence)) + item.Text
	servers := xslices.Filter(d.Nodes, func(n Node) bool { return slices.Contains(f.Nodes, n.ID) })
	if len(servers) == 0 {
		p.addToLane(cmp.Or(f.StepName, clusterLane), intervalOf(f), item)
	}
	for _, n := range servers {
		for _, during := range impairedIntervals(f, n.ID) {
			p.addToLane(n.Name, during, item)
		}
	}
}

// impairedIntervals returns the times for which a fault has impaired a node, such as its turn in a
// rolling restart. If the record lists none, it returns the time of the whole fault.
func impairedIntervals(f world.FaultRecord, node world.NodeID) (all []timeRange) {
	for _, i := range f.Impairments {
		during := timeRange{from: i.From(), to: i.To()}
		if i.Node == node && !i.Mild && !slices.Contains(all, during) {
			all = append(all, during)
		}
	}
	if len(all) == 0 {
		return []timeRange{intervalOf(f)}
	}
	return all
}

// laneOf returns the name of the lane of a node, or clusterLane if id is 0.
func (d *Data) laneOf(id world.NodeID) string {
	if id == 0 {
		return clusterLane
	}
	return d.nodeName(id)
}

// addToLane adds an item to the lane with the given name, which it creates if necessary.
func (p *timelineData) addToLane(name string, during timeRange, item laneItem) {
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
