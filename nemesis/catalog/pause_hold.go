package catalog

import (
	"ordeal/internal/phrase"
	"ordeal/internal/xrand"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// Holds is the variant of HoldApply and HoldTasks.
var Holds = fault.Variant{
	Name:      "pause/hold",
	About:     "a replica applies no entries, or a store's background tasks do not run",
	StoresMin: 1,
	Traits:    fault.OutlastsTimeouts,
	Lasts:     true,
	Needs:     []fault.Requirement{fault.NeedRegions, needHeldWork},
	Generate:  randomHold,
	Cause:     causeOfHeldWork,
	Forms: []fault.Form{
		{
			Text:      "hold apply {Nodes} region({Region})",
			Prototype: HoldApply{},
			About: "the stores' replicas of the region apply no committed entries until the fault ends. They " +
				"still append entries, vote, campaign and install snapshots. The hold outlasts a restart",
			Step: "keeps {Nodes} from applying the committed entries of {Region}",
		},
		{
			Text:      "hold apply all everything",
			Prototype: HoldApply{Nodes: fault.EveryStore, AllRegions: true},
			Traits:    fault.AlwaysEffective,
			About:     "the same for all replicas on all stores",
			Step:      "keeps all nodes from applying any committed entries",
		},
		{
			Text:      "hold apply {Nodes} everything",
			Prototype: HoldApply{AllRegions: true},
			About:     "the same for all replicas on the stores",
			Step:      "keeps {Nodes} from applying any committed entries",
		},
		{
			Text:      "hold tasks {Nodes}",
			Prototype: HoldTasks{},
			Traits:    fault.NeedsSpareStore,
			About: "the stores' background tasks, which read and write the data of snapshots, do not run " +
				"until the fault ends. It has no effect unless they send or receive a snapshot. The hold " +
				"outlasts a restart",
			Step: "keeps the background tasks of {Nodes} from running",
		},
	},
}

// HoldApply widens the time between the commit of entries and their application.
type HoldApply struct {
	Nodes fault.Selector
	// Region is an index into the list of regions, modulo its length. A store that has no replica
	// of the region may get one during the fault.
	Region uint64
	// AllRegions replaces Region.
	AllRegions bool
}

// Inject implements fault.Fault.
func (f HoldApply) Inject(s *fault.Scope) (fault.Evidence, error) {
	nodes := s.SelectUp(f.Nodes)
	id, what := target.AllRegions, phrase.Format("all regions")
	if !f.AllRegions {
		id = s.SelectRegion(f.Region).ID
		what = phrase.Format("%s", phrase.Region(id))
	}
	for _, n := range nodes {
		release := s.Capability[target.Internals]().HoldApply(n, id)
		s.ImpairNode(world.NodeDisturbed, n, fault.Unit{Noun: "committed command", Verb: "waited"}, release)
	}
	return fault.WithoutEffect("entries of %s held on %s", what, s.Names(nodes)), nil
}

// HoldTasks widens the time between the start of a background task and its end.
type HoldTasks struct{ Nodes fault.Selector }

// Inject implements fault.Fault.
func (f HoldTasks) Inject(s *fault.Scope) (fault.Evidence, error) {
	nodes := s.SelectUp(f.Nodes)
	for _, n := range nodes {
		s.ImpairNode(world.NodeDisturbed, n, fault.Unit{Noun: "task", Verb: "waited"},
			s.Capability[target.Internals]().HoldTasks(n))
	}
	return fault.WithoutEffect("tasks held on %s", s.Names(nodes)), nil
}

// randomHold returns a hold on a replica of a random region.
func randomHold(d *fault.Dice) fault.Fault {
	region := d.Region()
	nodes := d.ReplicaOf(region)
	return xrand.Pick[fault.Fault](d.Rand,
		HoldApply{Nodes: nodes, Region: region},
		HoldApply{Nodes: nodes, AllRegions: true},
		HoldApply{Nodes: fault.EveryStore, AllRegions: true},
		HoldTasks{Nodes: nodes},
		HoldTasks{Nodes: fault.EveryStore}, // includes the tasks of every snapshot
	)
}

// causeOfHeldWork names a variant that makes stores run tasks, by sending a snapshot. Clients supply
// the entries for the other holds.
func causeOfHeldWork(_ *fault.Dice, f fault.Fault) string {
	if _, ok := f.(HoldTasks); ok {
		return replicaMoves.Name
	}
	return ""
}
