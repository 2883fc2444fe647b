package report

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"ordeal/checker"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// Focus holds the objects of a violation, and those through which a fault can have reached them.
//
// For example, key k has a stale read in region 9 on s3. Region 9 was split from region 4, which
// had absorbed region 2. The focus then has k, s3, region 9, regions 4 and 2 for as long as they
// held keys of region 9, and all stores with a replica of these regions.
//
// The zero value is the focus of a violation without objects, to which nothing is unrelated.
type Focus struct {
	// Failed holds the objects of the violation itself.
	Failed world.Objects `json:"failed,omitzero"`
	// Ranges holds the key ranges that the failed regions, and those of the failed keys, had at the
	// time of the violation. It is empty unless the system has several regions.
	Ranges []world.KeyRange `json:"ranges,omitempty"`
	// Lineage lists those regions and their ancestors. A region may appear several times.
	Lineage []Tenure `json:"lineage,omitempty"`
	// Bystanders lists the stores that the violation does not name, and that have replicas only of
	// other regions.
	Bystanders []world.NodeID `json:"bystanders,omitempty"`
}

// Tenure is an interval during which a region held keys of a Focus.
type Tenure struct {
	Region uint64     `json:"region"`
	From   world.Time `json:"from_ns"`
	// To may be [Open].
	To world.Time `json:"to_ns"`
}

// Relevance rates how closely something concerns a failure. It is a likelihood, not a proof: only
// shrinking can show that a step is unnecessary.
type Relevance int

// The relevances, in ascending order.
const (
	// Unrelated things concern only other keys, other regions, or bystanders.
	Unrelated Relevance = iota
	// Indirect things concern a node on which the failed objects depend, or unknown objects.
	Indirect
	// Direct things concern a failed key or node, or a region of the lineage.
	Direct
)

// NewFocus returns the focus of v, given the history of the regions, which may be empty.
func NewFocus(v *checker.Violation, history []Range) Focus {
	f := Focus{Failed: v.Objects()}
	if !isSharded(history) {
		return f
	}
	at := endOf(v)
	earlier := xslices.Filter(history, func(r Range) bool { return r.From <= at })
	latest := map[uint64]int{} // the index of each region's last range
	for i, r := range earlier {
		latest[r.Region] = i
	}
	for i, r := range earlier {
		holdsKey := r.To >= at && f.Failed.HasKeyIn(r.keys())
		if latest[r.Region] == i && (holdsKey || slices.Contains(f.Failed.Regions, r.Region)) {
			f.Ranges = append(f.Ranges, r.keys())
		}
	}
	if len(f.Ranges) == 0 {
		f.Ranges = f.Failed.Ranges // the failure may be that no region has them
	}
	if len(f.Ranges) == 0 {
		return f
	}

	var stores []world.NodeID
	involved := slices.Clone(f.Failed.Nodes)
	for _, r := range earlier {
		stores = append(stores, r.Stores...)
		if f.covers(r) {
			f.Lineage = append(f.Lineage, Tenure{Region: r.Region, From: r.From, To: r.To})
			involved = append(involved, r.Stores...)
		}
	}
	f.Bystanders = slices.DeleteFunc(xslices.SortedSet(stores), func(n world.NodeID) bool {
		return slices.Contains(involved, n)
	})
	return f
}

// isSharded reports whether the history has more than one region.
func isSharded(history []Range) bool {
	return slices.ContainsFunc(history, func(r Range) bool { return r.Region != history[0].Region })
}

// keys returns the key range of r.
func (r Range) keys() world.KeyRange {
	return world.KeyRange{Start: string(r.Start), End: string(r.End)}
}

// covers reports whether r overlaps f.Ranges.
func (f Focus) covers(r Range) bool { return slices.ContainsFunc(f.Ranges, r.keys().Overlaps) }

// RateFault returns the relevance of a fault.
func (f Focus) RateFault(r world.FaultRecord) Relevance {
	return f.Rate(r.Objects(), r.From(), r.To())
}

// Rate returns the relevance of something that concerned the objects o during [from, to]. It counts
// as disturbing all of o.Nodes, so a request should not list the node that merely received it.
func (f Focus) Rate(o world.Objects, from, to world.Time) Relevance {
	inLineage := func(id uint64) bool { return f.hasRegion(id, timeRange{from: from, to: to}) }
	hasFailed := func(n world.NodeID) bool { return slices.Contains(f.Failed.Nodes, n) }
	isInvolved := func(n world.NodeID) bool { return !slices.Contains(f.Bystanders, n) }
	keys := f.keys()
	switch {
	case keys.SharesKeys(o) || slices.ContainsFunc(o.Regions, inLineage) || slices.ContainsFunc(o.Nodes, hasFailed):
		return Direct
	case slices.ContainsFunc(o.Nodes, isInvolved):
		return Indirect
	}

	// Only objects of a kind that the focus also has can show that something is unrelated.
	otherKeys := o.HasKeys() && keys.HasKeys()
	otherRegions := len(o.Regions) > 0 && len(f.Lineage)+len(f.Failed.Regions) > 0
	if otherKeys || otherRegions || len(o.Nodes) > 0 {
		return Unrelated
	}
	return Indirect
}

// keys returns the failed keys and ranges or, if there are none, the ranges of the failed regions.
func (f Focus) keys() world.Objects {
	if f.Failed.HasKeys() {
		return world.Objects{Keys: f.Failed.Keys, Ranges: f.Failed.Ranges}
	}
	return world.Objects{Ranges: f.Ranges}
}

// hasRegion reports whether a region has failed, or was in the lineage at some time of an interval.
func (f Focus) hasRegion(id uint64, during timeRange) bool {
	holds := func(t Tenure) bool { return t.Region == id && t.From <= during.to && during.from <= t.To }
	return slices.Contains(f.Failed.Regions, id) || slices.ContainsFunc(f.Lineage, holds)
}

const (
	// contextWindow is how long before a violation a fault still counts as context.
	contextWindow = 500 * time.Millisecond
	// contextEventsMax is the maximum number of such faults that are described.
	contextEventsMax = 4
)

// Span returns the time range of a violation, including 500 ms of preceding context. to is 0 if the
// time is unknown.
func Span(v *checker.Violation) (from, to world.Time) {
	s := span(v)
	if _, timeless := checker.FilePosition(s.to); timeless {
		return s.from, s.to
	}
	return max(0, s.from.Add(-contextWindow)), s.to
}

// hasSeveralRegions reports whether the system divides its keys among regions.
func (d *Data) hasSeveralRegions() bool {
	inOtherRegion := func(l Leader) bool { return l.Region != d.Leaders[0].Region }
	return isSharded(d.Ranges) || slices.ContainsFunc(d.Leaders, inOtherRegion)
}

// objectsNamedMax bounds the objects of one kind that describeFocus names.
const objectsNamedMax = 6

// describeFocus names the objects that have failed, and the other regions that held their keys. It
// returns "" if the objects are unknown.
func describeFocus(d *Data, focus Focus) string {
	var parts []string
	add := func(noun string, names []string) {
		if len(names) > 1 && noun != "" {
			noun += "s"
		}
		if more := len(names) - objectsNamedMax; more > 0 {
			names = append(names[:objectsNamedMax], fmt.Sprintf("and %d more", more))
		}
		if len(names) > 0 {
			parts = append(parts, oneLine(noun+" "+xslices.Join(names, ", ", clip)))
		}
	}
	number := func(id uint64) string { return fmt.Sprint(id) }
	failed := focus.Failed
	add("key", xslices.Map(failed.Keys, keyName))
	add("key range", xslices.Map(failed.Ranges, world.KeyRange.String))
	if d.hasSeveralRegions() {
		add("region", xslices.Map(failed.Regions, number))
	}
	add("", xslices.Map(failed.Nodes, d.nodeName))
	lineage := distinct(focus.Lineage, func(t *Tenure) uint64 { return t.Region })
	slices.Reverse(lineage)
	isOther := func(id uint64) bool { return !slices.Contains(failed.Regions, id) }
	add("the keys were in region", xslices.Select(lineage, isOther, number))
	return strings.Join(parts, "; ")
}
