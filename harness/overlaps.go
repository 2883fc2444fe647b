package harness

import (
	"maps"
	"slices"

	"ordeal/checker/report"
	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// Keys of Summary.Overlaps.
const (
	// AnyFamily stands for all fault families together.
	AnyFamily = "any"
	// partitionFamily is counted like any other family, but is reported by name.
	partitionFamily = "partition"
	// crashFamily counts each crash of a node, by a fault of that family or of killFamily.
	crashFamily = "crash"
	killFamily  = "kill"
	// adminFamily counts all scheduled requests that are neither a change nor impair a node.
	adminFamily = "admin"
)

// Overlap counts the changes that the faults of one family have met. A fault meets a change if it impairs
// a node of the change's region, or a link of that node, between the start of the change and its effect.
type Overlap struct {
	// Faults counts the faults of the family that took effect during the workload.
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

// duringWorkload reports whether the clients of a workload were running at the given time. The workload
// ends when the final reads begin.
func (rec *record) duringWorkload(at world.Time) bool {
	hasBegun := rec.main().Load.HasClients() && at >= rec.faultsStart
	return hasBegun && (rec.finalReadsStart == 0 || at < rec.finalReadsStart)
}

// countOverlaps returns Summary.Overlaps.
func (rec *record) countOverlaps() map[string]Overlap {
	byFamily := map[string][]world.FaultRecord{}
	for _, f := range rec.faults() {
		_, isChange := changeByVariant[f.Variant] // it would always meet itself
		if f.Kind == "" || isChange || !rec.duringWorkload(f.From()) {
			continue
		}
		if family, counted := countFault(f); len(counted) > 0 {
			byFamily[family] = append(byFamily[family], counted...)
			byFamily[AnyFamily] = append(byFamily[AnyFamily], counted...)
		}
	}
	changes := xslices.Filter(rec.completedChanges(), func(c datedChange) bool { return rec.duringWorkload(c.to) })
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

// countFault returns the key of Summary.Overlaps for a fault, and a record for each time that it counts.
func countFault(f world.FaultRecord) (family string, counted []world.FaultRecord) {
	family = f.Kind
	if len(f.Impairments) == 0 {
		if !f.HasSource() {
			return "", nil // the requests of steps are mere load
		}
		family = adminFamily
	}
	if family == crashFamily || family == killFamily {
		if crashes := crashesOf(f); len(crashes) > 0 {
			return crashFamily, crashes
		}
		family = f.Variant // it has killed a client, for example, or stalled a node at a failpoint
	}
	// Most evidence is taken when a fault ends, and a failure may end the run before that. A failpoint
	// that is merely armed is no evidence.
	isCertain := func(i world.Impairment) bool { return i.Kind != world.NodeDisturbed }
	if f.TookEffect || (f.Active && slices.ContainsFunc(f.Impairments, isCertain)) {
		counted = append(counted, f)
	}
	return family, counted
}

// crashesOf returns a record for each time that a fault has crashed a node.
func crashesOf(f world.FaultRecord) (crashes []world.FaultRecord) {
	for _, i := range f.Impairments {
		if i.Kind == world.NodeDown && !f.Graceful {
			crashes = append(crashes, world.FaultRecord{Impairments: []world.Impairment{i}})
		}
	}
	return crashes
}

// FaultCounts returns the numbers of partitions, of crashes and of all other faults in a Summary.Overlaps, or
// in the sum of several. The terminal and all pages show these counts. others names the families of the
// other faults, the most frequent first.
func FaultCounts(overlaps map[string]Overlap) (counts []report.Count, others []string) {
	partitions, crashes := overlaps[partitionFamily].Faults, overlaps[crashFamily].Faults
	counts = []report.Count{
		{N: partitions, One: "partition", Many: "partitions"},
		{N: crashes, One: "crash", Many: "crashes"},
		{N: overlaps[AnyFamily].Faults - partitions - crashes, One: "other fault", Many: "other faults"},
	}
	others = slices.DeleteFunc(slices.Sorted(maps.Keys(overlaps)), func(family string) bool {
		return family == AnyFamily || family == partitionFamily || family == crashFamily
	})
	slices.SortStableFunc(others, func(a, b string) int { return overlaps[b].Faults - overlaps[a].Faults })
	return counts, others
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
