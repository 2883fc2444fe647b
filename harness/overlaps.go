package harness

import (
	"maps"
	"slices"

	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// AnyFamily is the key of Summary.Overlaps that stands for all fault families together.
const AnyFamily = "any"

// Overlap counts the changes that the faults of one family have met. A fault meets a change if it impairs
// a node of the change's region, or a link of that node, between the start of the change and its effect.
type Overlap struct {
	// Faults counts the faults of the family that took effect, and have impaired something.
	Faults int `json:"faults"`
	// Changes counts the changes that at least one of them has met, by kinds such as LeaderTransfer.
	Changes map[string]int `json:"changes,omitempty"`
}

// completedChanges is like changes, but each change begins with its proposal.
func (rec *record) completedChanges() []datedChange {
	if rec.env.target == nil {
		return nil
	}
	if _, hasFeed := target.As[target.ChangeFeed](rec.env.target); !hasFeed {
		return rec.changes()
	}
	isCounted := func(c datedChange) bool { return c.Done && slices.Contains(countedKinds, c.Kind) }
	return xslices.Filter(joinProposals(rec.changeLog.list(), nil /* violations */), isCounted)
}

// countOverlaps returns Summary.Overlaps.
func countOverlaps(faults []world.FaultRecord, changes []datedChange) map[string]Overlap {
	byFamily := map[string][]world.FaultRecord{}
	for _, f := range faults {
		_, isChange := changeByVariant[f.Variant] // it would always meet itself
		if f.Kind != "" && !isChange && f.TookEffect && len(f.Impairments) > 0 {
			byFamily[f.Kind] = append(byFamily[f.Kind], f)
			byFamily[AnyFamily] = append(byFamily[AnyFamily], f)
		}
	}
	overlaps := map[string]Overlap{}
	for _, family := range slices.Sorted(maps.Keys(byFamily)) {
		members := byFamily[family]
		overlap := Overlap{Faults: len(members), Changes: map[string]int{}}
		for _, c := range changes {
			if slices.ContainsFunc(members, c.meets) {
				overlap.Changes[string(c.Kind)]++
			}
		}
		overlaps[family] = overlap
	}
	return overlaps
}

// meets reports whether a fault has met the change; see Overlap. A change concerns all nodes if it lists
// none, or if the system has no shards.
func (c datedChange) meets(f world.FaultRecord) bool {
	concernsAll := c.isOfGroup || len(c.Nodes)+len(c.Replicas) == 0
	concerns := func(node world.NodeID) bool {
		return concernsAll || node == 0 || slices.Contains(c.Nodes, node) || slices.Contains(c.Replicas, node)
	}
	hits := func(i world.Impairment) bool {
		return i.During(c.from, c.to) && i.Kind != world.ClientImpaired &&
			(concerns(i.Node) || slices.ContainsFunc(i.Peers, concerns))
	}
	return slices.ContainsFunc(f.Impairments, hits)
}
