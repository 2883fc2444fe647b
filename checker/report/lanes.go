package report

import (
	"cmp"
	"fmt"
	"slices"
	"sort"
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
	// Style is "leader", "fault", "idle" for a fault without effect, "removed" for one that shrinking
	// removed, "step" for a step of the plan, "stage" for another stage, "action", "request" or "wrong".
	Style string `json:"style"`
	From  int64  `json:"from"`
	To    int64  `json:"to"`
	// Label is drawn if it fits.
	Label string `json:"label"`
	// Text is the tooltip.
	Text string `json:"text"`
}

// packLanes fills in the lane of the plan, and those of the nodes: their leaderships, their faults, at
// most actionsMax actions, and the requests among the steps of the first violation.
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

// addRecord adds an item for a record to the lanes of the servers that it has disturbed, or else to that
// of its step. The item's text follows that of the record.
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

// leaderRectsMax is the maximum number of rectangles in a leader map.
const leaderRectsMax = 60_000

// leaderMap shows the leader of each key range over time. The vertical axis is the key space,
// divided evenly at every region boundary that ever existed. A region therefore keeps its position,
// and a split or merge adds or removes a boundary.
type leaderMap struct {
	// Borders holds every key that was ever a region boundary. On the vertical axis, the interval
	// from 0 to 1 represents the keys below the first boundary.
	Borders []string `json:"borders"`

	// Names holds the names of the stores that have led.
	Names map[world.NodeID]string `json:"names"`

	// The following slices describe one rectangle per index.

	// Region is an index into timelineData.Regions.
	Region []int `json:"region"`
	// Low is the start of the key range on the vertical axis.
	Low []int `json:"low"`
	// High is the end of the key range on the vertical axis.
	High []int `json:"high"`
	// From is the start time, in microseconds.
	From []int64 `json:"from"`
	// To is the end time, in microseconds.
	To []int64 `json:"to"`
	// Store is the store that led the region, or 0 if there was no leader.
	Store []int `json:"store"`
	// Term is the term of that leader.
	Term []uint64 `json:"term"`
	// First marks the first rectangle of a region's range.
	First []bool `json:"first"`
	// Lost is the number of rectangles omitted because of the limit.
	Lost int `json:"lost"`
}

// newLeaderMap returns the leader map of d up to the time end. Its slices are never nil, so that
// the script receives empty arrays instead of null.
func newLeaderMap(d *Data, regions dictionary[uint64], end world.Time) leaderMap {
	v := leaderMap{
		Borders: []string{},
		Names:   map[world.NodeID]string{},
		Region:  []int{},
		Low:     []int{},
		High:    []int{},
		From:    []int64{},
		To:      []int64{},
		Store:   []int{},
		Term:    []uint64{},
		First:   []bool{},
	}

	ranges := d.Ranges
	if len(ranges) == 0 {
		ranges = xslices.Map(d.Regions, func(r Region) Range {
			return Range{Region: r.ID, Start: r.Start, End: r.End, To: Open}
		})
	}
	if len(ranges) == 0 && len(regions) == 1 && len(d.Leaders) > 0 { // the system has no shards
		ranges = []Range{{Region: regions[0], To: Open}}
	}

	var keys []string
	for _, r := range ranges {
		keys = append(keys, string(r.Start), string(r.End))
	}
	borders := newDictionary(slices.DeleteFunc(keys, func(k string) bool { return k == "" }))
	for _, k := range borders {
		v.Borders = append(v.Borders, formatBoundary([]byte(k), ""))
	}

	leadersByRegion := map[uint64][]Leader{}
	for _, l := range d.Leaders {
		leadersByRegion[l.Region] = append(leadersByRegion[l.Region], l)
	}
	for _, r := range ranges {
		// An empty key is not among the borders, so its index is -1.
		low := borders.index(string(r.Start)) + 1
		high := borders.index(string(r.End)) + 1
		if high == 0 { // the range is unbounded
			high = len(borders) + 1
		}
		r.To = min(r.To, end)
		for i, l := range leadersWithin(leadersByRegion[r.Region], r.From, r.To) {
			if len(v.Region) >= leaderRectsMax {
				v.Lost++
				continue
			}
			v.Region = append(v.Region, regions.index(r.Region))
			v.Low = append(v.Low, low)
			v.High = append(v.High, high)
			v.From = append(v.From, micros(l.From))
			v.To = append(v.To, micros(l.to))
			v.Store = append(v.Store, int(l.Store))
			if l.Store != 0 {
				v.Names[l.Store] = d.nodeName(l.Store)
			}
			v.Term = append(v.Term, l.Term)
			v.First = append(v.First, i == 0)
		}
	}
	return v
}

// leaderSpan is a leader and the end of its leadership.
type leaderSpan struct {
	Leader
	to world.Time
}

// leadersWithin clips the leaders of a region, which are sorted by time, to the range [from, to).
// Before the first leader, the store is 0.
func leadersWithin(leaders []Leader, from, to world.Time) []leaderSpan {
	next := sort.Search(len(leaders), func(i int) bool { return leaders[i].From > from })
	all := []leaderSpan{{to: to}}
	if next > 0 {
		all[0].Leader = leaders[next-1]
	}
	all[0].From = from
	for ; next < len(leaders) && leaders[next].From < to; next++ {
		all[len(all)-1].to = leaders[next].From
		all = append(all, leaderSpan{Leader: leaders[next], to: to})
	}
	return all
}
