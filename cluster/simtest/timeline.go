package simtest

import (
	"slices"
	"strings"

	"ordeal/checker/report"
	"ordeal/internal/proto/metapb"
	"ordeal/pd/schedule"
	"ordeal/world"
)

// A report holds at most timelineMax operators, and at most timelineMax key ranges plus
// timelinePerRegion for each initial region.
const (
	timelineMax       = 5000
	timelinePerRegion = 4
)

// timeline records the key ranges of regions and PD's operators over time, for the report. No
// verdict depends on it.
type timeline struct {
	now func() world.Time

	// ranges is sorted by start time. last holds the index of each region's newest range, and ended
	// the merged regions.
	ranges    []report.Range
	rangesMax int
	last      map[uint64]int
	version   map[uint64]uint64
	ended     map[uint64]bool

	// operators is sorted by start time. open holds the index of each running operator.
	operators []report.Operator
	open      map[*schedule.Operator]int
	// dropped counts the operators beyond timelineMax.
	dropped int
}

func newTimeline(now func() world.Time, regions int) *timeline {
	return &timeline{
		now: now, rangesMax: timelineMax + timelinePerRegion*regions, last: map[uint64]int{},
		version: map[uint64]uint64{},
		ended:   map[uint64]bool{}, open: map[*schedule.Operator]int{},
	}
}

// region records the key range of a region that a store has applied. It uses the version to ignore
// old ranges from lagging stores.
func (f *timeline) region(r *metapb.Region) {
	id, version := r.GetId(), r.GetRegionEpoch().GetVersion()
	if version == 0 || f.ended[id] || version <= f.version[id] || len(f.ranges) >= f.rangesMax {
		return
	}
	f.version[id] = version
	i, known := f.last[id]
	if known {
		if old := &f.ranges[i]; string(old.Start) == string(r.GetStartKey()) &&
			string(old.End) == string(r.GetEndKey()) {
			return
		}
		f.ranges[i].To = f.now()
	}
	f.last[id] = len(f.ranges)
	f.ranges = append(f.ranges, report.Range{
		Region: id, Start: slices.Clone(r.GetStartKey()), End: slices.Clone(r.GetEndKey()), From: f.now(),
		To: report.Open,
	})
}

// merged ends the range of a source region.
func (f *timeline) merged(source uint64) {
	if f.ended[source] {
		return
	}
	f.ended[source] = true
	if i, known := f.last[source]; known {
		f.ranges[i].To = f.now()
	}
}

func (f *timeline) started(o *schedule.Operator) {
	if len(f.operators) >= timelineMax {
		f.dropped++
		return
	}
	steps := make([]string, len(o.Steps))
	for i, s := range o.Steps {
		steps[i] = s.String()
	}
	f.open[o] = len(f.operators)
	f.operators = append(f.operators, report.Operator{
		Kind: string(o.Kind), Region: o.Region, Why: o.Reason, Steps: strings.Join(steps, ", then "), From: f.now(),
		To: report.Open,
	})
}

func (f *timeline) stopped(e schedule.OperatorRecord) {
	i, known := f.open[e.Operator]
	if !known {
		return // started by an earlier PD leader, or dropped
	}
	delete(f.open, e.Operator)
	f.operators[i].To, f.operators[i].Outcome, f.operators[i].End = f.now(), string(e.Outcome), e.Reason
}

// booted ends all running operators, because a new PD leader does not inherit them.
func (f *timeline) booted() {
	//tidy:maporder each is ended in the same way
	for _, i := range f.open {
		f.operators[i].To, f.operators[i].Outcome, f.operators[i].End = f.now(), report.Forgotten,
			"PD leader changed"
	}
	clear(f.open)
}
