package harness

import (
	"cmp"
	"maps"
	"slices"

	"ordeal/checker/report"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/world"
)

// Keys of Summary.Overlaps.
const (
	// AnyFamily stands for all fault families together.
	AnyFamily = "any"
	// partitionFamily counts the faults of any family that have cut links.
	partitionFamily = "partition"
	// crashFamily counts each crash of a node, whichever fault has caused it.
	crashFamily = "crash"
	// shutdownFamily counts the faults that have stopped nodes gracefully.
	shutdownFamily = "shutdown"
)

// UnderLoad counts the faults and the changes that have happened while the clients ran, in one run
// or in several. A fault that meets no request and no change has tested little.
//
// Only faults that have taken effect count. Other records, such as those of requests that must be
// rejected, would overstate what the runs have tested.
type UnderLoad struct {
	// Changes counts the changes to the cluster that clients have observed, by kind.
	// A change is observed if operations on its keys were invoked shortly before and shortly after
	// it took effect, and have succeeded. That means 250 ms, or half of a real server's election
	// time if that is longer. A kind is absent unless the run could have had it.
	Changes map[world.ChangeKind]int `json:"changes,omitempty"`
	// Unobserved counts the other changes during the workload. Those that no fault has requested
	// are known only of a system that implements target.ChangeFeed.
	Unobserved map[world.ChangeKind]int `json:"unobserved_changes,omitempty"`
	// Waits holds the waits of the requests that have met a change of their keys, by its kind. It omits those
	// during and just after a fault.
	Waits map[world.ChangeKind]Waits `json:"waits_ms,omitempty"`
	// LeaderChanges counts the changes of leader since the clients started. It is nil if there were
	// none, and none could be expected or seen.
	LeaderChanges *int `json:"leader_changes,omitempty"`
	// Overlaps counts the faults during the workload, and the changes that they have met, by family
	// and for AnyFamily. Requests for changes are no such faults.
	Overlaps map[string]Overlap `json:"overlaps,omitempty"`
	// Interruptions has an element for each nemesis.Cell that the step interruptions has attempted, by its
	// name. It counts the faults that have met the cell's state.
	Interruptions map[string]int `json:"interruptions,omitempty"`
}

// Add adds the counts of other, and keeps no reference to it.
func (u *UnderLoad) Add(other UnderLoad) {
	u.Changes = addCounts(u.Changes, other.Changes)
	u.Unobserved = addCounts(u.Unobserved, other.Unobserved)
	u.Interruptions = addCounts(u.Interruptions, other.Interruptions)
	u.addWaits(other.Waits)
	if other.LeaderChanges != nil {
		u.LeaderChanges = new(*cmp.Or(u.LeaderChanges, new(0)) + *other.LeaderChanges)
	}
	for _, family := range slices.Sorted(maps.Keys(other.Overlaps)) {
		if u.Overlaps == nil {
			u.Overlaps = map[string]Overlap{}
		}
		sum, o := u.Overlaps[family], other.Overlaps[family]
		u.Overlaps[family] = Overlap{Faults: sum.Faults + o.Faults, Changes: addCounts(sum.Changes, o.Changes)}
	}
}

// addCounts adds counts to sum, which may be nil, and returns it.
func addCounts[K ~string](sum, counts map[K]int) map[K]int {
	for _, kind := range slices.Sorted(maps.Keys(counts)) {
		if sum == nil {
			sum = map[K]int{}
		}
		sum[kind] += counts[kind]
	}
	return sum
}

// Overlap counts the changes that the faults of one family have met. A fault meets a change if it
// impairs a node of the change's region, or a link of that node, between the start of the change
// and its effect.
type Overlap struct {
	// Faults counts the faults of the family that took effect during the workload.
	Faults int `json:"faults"`
	// Changes counts the changes that at least one of them has met, by kind.
	Changes map[world.ChangeKind]int `json:"changes,omitempty"`
}

// duringWorkload reports whether the clients of a workload were running at the given time. They
// stop for the final reads, but a later step may resume them.
func (rec *record) duringWorkload(at world.Time) bool {
	if !rec.main().Load.HasClients() || at < rec.faultsStart {
		return false
	}
	if rec.finalReadsStart == 0 || at < rec.finalReadsStart {
		return true
	}
	return slices.ContainsFunc(rec.resumed, func(r *resumption) bool { return r.from <= at && at <= r.to })
}

// countOverlaps returns Summary.Overlaps.
func (rec *record) countOverlaps() map[string]Overlap {
	byFamily := map[string][]world.FaultRecord{}
	for _, f := range rec.faults() {
		if f.Kind == "" || !rec.duringWorkload(f.From()) {
			continue
		}
		for _, effect := range countedEffects(f) {
			byFamily[effect.Kind] = append(byFamily[effect.Kind], effect)
			byFamily[AnyFamily] = append(byFamily[AnyFamily], effect)
		}
	}
	changes := rec.changes(joinProposals(rec.changeLog.list(), nil /* violations */))
	changes = xslices.Filter(changes, func(c datedChange) bool { return rec.duringWorkload(c.to) })
	overlaps := map[string]Overlap{}
	for _, family := range slices.Sorted(maps.Keys(byFamily)) {
		members := byFamily[family]
		overlap := Overlap{Faults: len(members), Changes: map[world.ChangeKind]int{}}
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
func (rec *record) countInterruptions() (met map[string]int) {
	for _, step := range rec.steps {
		met = addCounts(met, step.interruptions)
	}
	return met
}

// countedEffects returns a record for each time that a fault counts, whose Kind is a key of
// Summary.Overlaps. A fault counts once for each node that it has crashed, and once for whatever
// else it has done.
func countedEffects(f world.FaultRecord) (effects []world.FaultRecord) {
	var others []world.Impairment
	for _, i := range f.Impairments {
		// A member that is removed is down too, but has not crashed.
		if i.Kind == world.NodeDown && !f.Graceful && f.Kind != "member" {
			effects = append(effects, world.FaultRecord{Kind: crashFamily, Impairments: []world.Impairment{i}})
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
	isChange := nemesis.ChangeOf(f.Variant) != "" // it would always meet itself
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
		return partitionFamily
	case f.Graceful && f.Kind == "kill":
		return shutdownFamily
	case slices.Contains([]string{crashFamily, "kill", "transfer-leader"}, f.Kind):
		return f.Variant // the family would be mistaken for the count of crashes or of transfers
	}
	return f.Kind
}

// FaultCounts returns the numbers of partitions, of crashes and of all other faults, as the
// terminal and all pages show them. others names the families of the other faults, the most
// frequent first.
func (u UnderLoad) FaultCounts() (counts []report.Count, others []string) {
	overlaps := u.Overlaps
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
