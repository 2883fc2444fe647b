package harness

import (
	"maps"
	"slices"

	"ordeal/harness/runs"
	"ordeal/internal/xslices"
	"ordeal/nemesis/catalog"
	"ordeal/world"
)

// shutdownFamily is the key of Summary.Overlaps for the faults that have stopped nodes gracefully.
const shutdownFamily = "shutdown"

// duringWorkload reports whether the clients of a workload were running at the given time. They
// stop for the final reads, but a later step may resume them.
func (rec *record) duringWorkload(at world.Time) bool {
	if !rec.main().Load.HasClients() || at < rec.faultsStart {
		return false
	}
	if rec.finalReadsStart == 0 || at < rec.finalReadsStart {
		return true
	}
	return slices.ContainsFunc(rec.resumed, func(r *period) bool { return r.from <= at && at <= r.to })
}

// countOverlaps returns Summary.Overlaps.
func (rec *record) countOverlaps() map[string]runs.Overlap {
	byFamily := map[string][]world.FaultRecord{}
	for _, f := range rec.faults() {
		if f.Kind == "" || !rec.duringWorkload(f.From()) {
			continue
		}
		for _, effect := range countedEffects(f) {
			byFamily[effect.Kind] = append(byFamily[effect.Kind], effect)
			byFamily[runs.AnyFamily] = append(byFamily[runs.AnyFamily], effect)
		}
	}
	changes := rec.changes(joinProposals(rec.changeLog.list(), nil /* violations */))
	changes = xslices.Filter(changes, func(c datedChange) bool { return rec.duringWorkload(c.to) })
	overlaps := map[string]runs.Overlap{}
	for _, family := range slices.Sorted(maps.Keys(byFamily)) {
		members := byFamily[family]
		overlap := runs.Overlap{Faults: len(members), Changes: map[world.ChangeKind]int{}}
		for _, c := range changes {
			if slices.ContainsFunc(members, c.meets) {
				overlap.Changes[c.Kind]++
			}
		}
		overlaps[family] = overlap
	}
	return overlaps
}

// countInterruptions returns Summary.Interruptions.
func (rec *record) countInterruptions() (sum map[string]int) {
	for _, step := range rec.steps {
		sum = runs.AddCounts(sum, step.interruptions)
	}
	return sum
}

// countedEffects returns a record for each time that a fault counts, whose Kind is a key of
// Summary.Overlaps. A fault counts once for each node that it has crashed, and once for whatever
// else it has done.
func countedEffects(f world.FaultRecord) (effects []world.FaultRecord) {
	var others []world.Impairment
	for _, i := range f.Impairments {
		// A member that is removed is down too, but has not crashed.
		if i.Kind == world.NodeDown && !f.Graceful && f.Kind != "member" {
			effects = append(effects, world.FaultRecord{Kind: runs.CrashFamily, Impairments: []world.Impairment{i}})
		} else {
			others = append(others, i)
		}
	}
	// Such an impairment may be a mere opportunity for a crash, such as an armed failpoint.
	hasImpaired := slices.ContainsFunc(others, func(i world.Impairment) bool { return i.Kind != world.NodeDisturbed })
	// Most evidence is taken when a fault ends, and a failure may end the run before that.
	tookEffect := f.TookEffect || (f.Active && hasImpaired)
	hasOnlyCrashed := len(effects) > 0 && !hasImpaired
	isRequestOfStep := len(f.Impairments) == 0 && !f.HasSource()
	isChange := catalog.ChangeOf(f.Variant) != "" // it would always meet itself
	if !tookEffect || hasOnlyCrashed || isRequestOfStep || isChange {
		return effects
	}
	return append(effects, world.FaultRecord{Kind: countedFamily(f), Impairments: others})
}

// countedFamily returns the key of Summary.Overlaps for what a fault has done, other than crashing
// nodes.
func countedFamily(f world.FaultRecord) string {
	switch {
	case slices.ContainsFunc(f.Impairments, func(i world.Impairment) bool { return i.Kind == world.LinksCut }):
		return runs.PartitionFamily
	case f.Graceful && f.Kind == "kill":
		return shutdownFamily
	case slices.Contains([]string{runs.CrashFamily, "kill", "transfer-leader"}, f.Kind):
		return f.Variant // the family would be mistaken for the count of crashes or of transfers
	}
	return f.Kind
}

// meets reports whether a fault has met the change; see Overlap. A change concerns all nodes if it
// lists none, or if the system has no shards.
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
