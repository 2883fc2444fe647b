package state

import (
	"bytes"
	"math"
	"slices"

	"ordeal/checker/report"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/pd/schedule"
	"ordeal/world"
)

// A report holds at most timelineMax operators, and at most timelineMax key ranges plus
// timelinePerRegion for each initial region.
const (
	timelineMax       = 5000
	timelinePerRegion = 4
)

// Timeline records the key ranges of regions and PD's operators over time, for the report. No
// verdict depends on it.
type Timeline struct {
	// now returns the simulator's time, which is the report's time axis.
	now func() world.Time

	// Ranges is sorted by start time.
	Ranges []report.Range
	// rangesMax bounds the length of Ranges. Later changes are not recorded.
	rangesMax int
	// last maps a region's ID to the index of its newest range.
	last map[uint64]int
	// version holds each region's newest version, or the maximum if the region was merged.
	version map[uint64]uint64
	// Operators is sorted by start time.
	Operators []report.Operator
	// open holds the index in Operators of each running operator.
	open map[*schedule.Operator]int
	// Dropped counts the operators beyond timelineMax.
	Dropped int
}

// newTimeline returns an empty timeline for a cluster that starts with the given number of regions.
func newTimeline(now func() world.Time, regions int) *Timeline {
	return &Timeline{
		now:       now,
		rangesMax: timelineMax + timelinePerRegion*regions,
		last:      map[uint64]int{},
		version:   map[uint64]uint64{},
		open:      map[*schedule.Operator]int{},
	}
}

// recordRange records the key range and the stores of a region that a store has applied. It uses
// the version to ignore old ranges from lagging stores.
func (tl *Timeline) recordRange(r *metapb.Region) {
	id := r.GetId()
	version := r.GetRegionEpoch().GetVersion()
	if version < tl.version[id] || len(tl.Ranges) >= tl.rangesMax {
		return
	}
	tl.version[id] = version
	i, known := tl.last[id]
	if !known || !bytes.Equal(tl.Ranges[i].Start, r.GetStartKey()) || !bytes.Equal(tl.Ranges[i].End, r.GetEndKey()) {
		if known {
			tl.Ranges[i].To = tl.now()
		}
		i = len(tl.Ranges)
		tl.last[id] = i
		tl.Ranges = append(tl.Ranges, report.Range{
			Region: id,
			Start:  slices.Clone(r.GetStartKey()),
			End:    slices.Clone(r.GetEndKey()),
			From:   tl.now(),
			To:     report.Open,
		})
	}
	current := &tl.Ranges[i]
	for _, p := range r.GetPeers() {
		if store := world.NodeID(p.GetStoreId()); !slices.Contains(current.Stores, store) {
			current.Stores = append(current.Stores, store)
		}
	}
}

// onMerged ends the range of a source region.
func (tl *Timeline) onMerged(source uint64) {
	if i, known := tl.last[source]; known {
		tl.Ranges[i].To = tl.now()
	}
	delete(tl.last, source)
	// No later report of a lagging replica may open the range again.
	tl.version[source] = math.MaxUint64
}

// onOperatorStarted opens an operator's interval. It uses the simulator's clock, because the clock
// of a PD member may drift or jump.
func (tl *Timeline) onOperatorStarted(o *schedule.Operator) {
	if len(tl.Operators) >= timelineMax {
		tl.Dropped++
		return
	}
	tl.open[o] = len(tl.Operators)
	tl.Operators = append(tl.Operators, report.Operator{
		Kind:   string(o.Kind),
		Region: o.Region,
		Why:    o.Reason,
		Steps:  o.StepsText(),
		From:   tl.now(),
		To:     report.Open,
	})
}

// onOperatorEnded closes an operator's interval, and records its outcome.
func (tl *Timeline) onOperatorEnded(e schedule.OperatorRecord) {
	i, known := tl.open[e.Operator]
	if !known {
		return // started by an earlier PD leader, or dropped
	}
	delete(tl.open, e.Operator)
	op := &tl.Operators[i]
	op.To = tl.now()
	op.Outcome = string(e.Outcome)
	op.End = e.Reason
}

// onNewLeader ends all running operators, because a new PD leader does not inherit them.
func (tl *Timeline) onNewLeader() {
	//tidy:maporder each is ended in the same way
	for _, i := range tl.open {
		op := &tl.Operators[i]
		op.To = tl.now()
		op.Outcome = report.Forgotten
		op.End = "PD leader changed"
	}
	clear(tl.open)
}
